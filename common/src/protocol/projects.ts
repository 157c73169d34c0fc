/**
 * Projects, their members, and requests for access. A project's id is the inode of `/Projects/NAME`. To
 * whoever is neither a member nor an administrator a project is NOT_FOUND; a role that falls short is
 * ACCESS_DENIED.
 */
import { flag, int, list, nothing, oneOf, optional, record, text, u32, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'

export const PROJECTS_PATH = '/Projects'
/** In a project's directory, `shared-datasets/OWNER/NAME` stands for `/Projects/OWNER/NAME`. */
export const SHARED_DATASETS = 'shared-datasets'
/** Items in one page of any list of the platform. */
export const PAGE_ITEMS_MAX = 1000
/** Of descriptions, messages and reasons. */
export const DESCRIPTION_CHARACTERS_MAX = 2000

/** Data Owner, Data Scientist, Observer: each may do what the next may, and more. */
export const ROLES = ['owner', 'scientist', 'observer'] as const
export type Role = (typeof ROLES)[number]
const role = oneOf(ROLES)

/** Lists are in order of id: at most `max` items (0: PAGE_ITEMS_MAX) with ids above `after`. */
export const paging = { after: int, max: u32 }

/** Makes a change depend on the settings that were seen: see settings-version.ts. */
export const ifVersions = optional(list(text))

export const project = record({
  id: int,
  name: text,
  description: text,
  /** People outside find its name and description, and may ask to join. */
  isSearchable: flag,
  /** Name of the account that it was made for. */
  creator: text,
  createdSeconds: int,
  /** The caller's; absent for an administrator who is no member. */
  role: optional(role),
})
export type Project = ValueOf<typeof project>

/**
 * Makes a project with its directory, default datasets and first Data Owner, whole or not at all. The name
 * has 1 to 25 letters, digits and single underscores between them. Only administrators name another `owner`.
 */
export const createProject = method(
  400,
  'createProject',
  'write',
  2,
  record({ name: text, description: text, owner: optional(text) }),
  project,
)
/** By id, or by name in any case of letters. */
export const getProject = method(
  401,
  'getProject',
  'read',
  2,
  record({ projectId: optional(int), name: optional(text) }),
  project,
)
/** The caller's projects; with `all`, for administrators, everybody's. */
export const listProjects = method(
  402,
  'listProjects',
  'read',
  2,
  record({ all: flag, ...paging }),
  record({ items: list(project), more: flag }),
)
/** What is absent stays. A new name moves the directory. Data Owners only. */
export const updateProject = method(
  403,
  'updateProject',
  'write',
  2,
  record({
    projectId: int,
    name: optional(text),
    description: optional(text),
    isSearchable: optional(flag),
    ifVersions,
  }),
  project,
)
/** It vanishes at once with members, datasets and shares; its audit stays. Data Owners and administrators. */
export const deleteProject = method(
  404,
  'deleteProject',
  'write',
  2,
  record({ projectId: int, ifVersions }),
  nothing,
)
/**
 * Lets operators into a project's files for 1 to 1,440 minutes; 0 shuts them out again. Operators only; the
 * project's audit shows the reason.
 */
export const breakGlass = method(
  405,
  'breakGlass',
  'write',
  2,
  record({ projectId: int, minutes: u32, reason: text }),
  nothing,
)

export const member = record({ userId: int, name: text, email: text, role, sinceSeconds: int })
export type Member = ValueOf<typeof member>

/** `user` is the name or the address of an account. */
const membership = record({ projectId: int, user: text, role })
export const addMember = method(410, 'addMember', 'write', 2, membership, member)
/** NOT_PERMITTED if no Data Owner would be left. */
export const setMemberRole = method(411, 'setMemberRole', 'write', 2, membership, member)
/** Data Owners remove anybody, others themselves. NOT_PERMITTED if no Data Owner would be left. */
export const removeMember = method(
  412,
  'removeMember',
  'write',
  2,
  record({ projectId: int, user: text }),
  nothing,
)
export const listMembers = method(
  413,
  'listMembers',
  'read',
  2,
  record({ projectId: int, ...paging }),
  record({ items: list(member), more: flag }),
)

export const REQUEST_STATES = ['open', 'granted', 'declined'] as const

export const accessRequest = record({
  id: int,
  /** Who asks. */
  user: text,
  /** The project that is asked. */
  projectId: int,
  project: text,
  /** Both empty for a request to join. */
  dataset: text,
  forProject: text,
  message: text,
  state: oneOf(REQUEST_STATES),
  answer: text,
  seconds: int,
})
export type AccessRequest = ValueOf<typeof accessRequest>

/**
 * Asks to join a searchable project, or that a searchable dataset of it be shared with one of the caller's
 * projects. ALREADY_EXISTS while the same request is open.
 */
export const requestAccess = method(
  415,
  'requestAccess',
  'write',
  2,
  record({ project: text, share: optional(record({ dataset: text, forProjectId: int })), message: text }),
  accessRequest,
)
/** Those put to a project, for its Data Owners; with `projectId` 0 the caller's own. */
export const listRequests = method(
  416,
  'listRequests',
  'read',
  2,
  record({ projectId: int, ...paging }),
  record({ items: list(accessRequest), more: flag }),
)
/**
 * Granting makes the member (a Data Scientist unless `role` says otherwise) or a read-only share, which is
 * accepted already if a Data Owner asked.
 */
export const answerRequest = method(
  417,
  'answerRequest',
  'write',
  2,
  record({ projectId: int, requestId: int, isGranted: flag, role: optional(role), answer: text }),
  accessRequest,
)

export const searchHit = record({
  id: int,
  project: text,
  /** Empty where the project itself was found. */
  dataset: text,
  description: text,
  isPublic: flag,
  /** False: the caller may only ask for it. */
  hasAccess: flag,
})
export type SearchHit = ValueOf<typeof searchHit>

/**
 * Projects and datasets in whose names, descriptions or tags each word begins a word: searchable ones, and
 * those that the caller has access to.
 */
export const search = method(
  419,
  'search',
  'read',
  2,
  record({ words: text, ...paging }),
  record({ items: list(searchHit), more: flag }),
)

export const PROJECT_METHODS: readonly Method<unknown, unknown>[] = [
  createProject,
  getProject,
  listProjects,
  updateProject,
  deleteProject,
  breakGlass,
  addMember,
  setMemberRole,
  removeMember,
  listMembers,
  requestAccess,
  listRequests,
  answerRequest,
  search,
]
