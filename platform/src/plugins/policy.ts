/**
 * The one place that every request passes before its body is read. It finds the caller, checks the scopes of
 * their key, and hands the route a filesystem that speaks for them in the project of the URL. What they may
 * do there is decided by the namenode, as for every other door. A route without a policy keeps the app from
 * starting.
 */
import type { FileSystem } from '@hopbine/client/index.ts'
import { assert, present } from '@hopbine/common/base/assert.ts'
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { Scope } from '@hopbine/common/protocol/credentials.ts'
import { getProject, type Project } from '@hopbine/common/protocol/projects.ts'
import type { FastifyRequest, RouteOptions } from 'fastify'
import { type Attempt, type Caller, refuse, requireScopesOf, speakFor } from '../accounts/caller.ts'
import type { App } from '../services.ts'
import { authenticate, isSafe } from './authentication.ts'
import { rateLimit } from './rate-limit.ts'

export interface Policy {
  /** What is done: the audit's name for a refusal, and the operation's id in the OpenAPI document. */
  readonly action: string
  /** To which kind of thing; the document groups by it. */
  readonly object: string
  /** The scopes that a key must all have; `session`: no key will do; `nothing`: open to anybody. */
  readonly needs: readonly Scope[] | 'session' | 'nothing'
}

declare module 'fastify' {
  interface FastifyContextConfig {
    policy?: Policy
  }
  interface FastifyInstance {
    /** Every route, for the tests that hold all of them to a rule. */
    declaredRoutes: readonly RouteOptions[]
  }
  interface FastifyRequest {
    /** What the policy has found so far. Routes use the three below, which throw where there is none. */
    admitted: { caller: Caller; fs: FileSystem; project?: Project } | undefined
    readonly caller: Caller
    /** Speaks for the caller, in the project of the URL if it names one. */
    readonly fs: FileSystem
    /** What the URL names as `:project` or `:projectId`. */
    readonly project: Project
  }
}

/** A route's `config`. */
export function policy(action: string, object: string, needs: Policy['needs']): { policy: Policy } {
  return { policy: { action, object, needs } }
}

/** For a route that needs more scopes for some of its arguments. */
export function requireScopes(request: FastifyRequest, ...scopes: Scope[]): Promise<void> {
  return requireScopesOf(request.caller, scopes, attemptOf(request))
}

export function enforcePolicies(app: App): void {
  requirePolicies(app)
  app.decorateRequest('admitted', undefined)
  for (const name of ['caller', 'fs', 'project'] as const) {
    app.decorateRequest<unknown, string>(name, {
      getter(this: FastifyRequest) {
        return present(this.admitted?.[name], `the ${name} of the request`)
      },
    })
  }
  const { limits } = app.services
  const countAttempt = rateLimit(limits.attemptsPerMinute, 'attempts to sign in')
  const countRequest = rateLimit(limits.requestsPerMinute, 'requests')
  app.addHook('onRequest', async request => {
    if (request.is404) return
    const { needs } = policyOf(request)
    if (needs === 'nothing') return isSafe(request) ? undefined : countAttempt(request.ip)
    const caller = await authenticate(request).catch(async error => {
      if (isFsError(error, 'UNAUTHENTICATED')) await countAttempt(request.ip)
      throw error
    })
    request.admitted = { caller, fs: caller.fs }
    await countRequest(caller.account.id)
    // Such routes ask for the password again, which costs as much as signing in.
    if (needs === 'session') await countAttempt(`account ${caller.account.id}`)
    await enterProject(request)
    await requireNeeds(request, caller)
  })
}

/** For an answer that goes on and on: throws if the request's credential would not do any more. */
export async function readmit(request: FastifyRequest): Promise<void> {
  await requireNeeds(request, await authenticate(request))
}

async function requireNeeds(request: FastifyRequest, caller: Caller): Promise<void> {
  const { needs } = policyOf(request)
  if (needs === 'nothing' || caller.credential.kind === 'session') return
  if (needs === 'session') await refuse(caller, attemptOf(request), 'no API key may do this: sign in')
  else await requireScopesOf(caller, needs, attemptOf(request))
}

function requirePolicies(app: App): void {
  const routes: RouteOptions[] = []
  app.decorate('declaredRoutes', routes)
  app.addHook('onRoute', route => {
    routes.push(route)
  })
  app.addHook('onReady', async () => {
    for (const { method, url, config } of routes) assert(config?.policy, `${method} ${url} declares a policy`)
  })
}

async function enterProject(request: FastifyRequest): Promise<void> {
  const { project: name, projectId } = request.params as { project?: string; projectId?: string }
  if (name === undefined && projectId === undefined) return
  if (projectId !== undefined && !/^\d{1,15}$/.test(projectId)) {
    throw new FsError('NOT_FOUND', 'the id of a project is a number', { missing: 'project' })
  }
  const { caller } = request
  const project = await caller.fs.call(
    getProject,
    projectId === undefined ? { name } : { projectId: Number(projectId) },
  )
  const fs = speakFor(request.server.services.operator, caller.account.id, project.id)
  request.admitted = { caller, fs, project }
  // Only as an administrator does one see a project without being a member.
  if (project.role === undefined) await requireScopes(request, 'ADMIN')
}

function policyOf(request: FastifyRequest): Policy {
  return present(request.routeOptions.config.policy, 'the policy of the route')
}

function attemptOf(request: FastifyRequest): Attempt {
  const { action, object } = policyOf(request)
  const named = [object, ...Object.values(request.params ?? {})].join(' ')
  return { action, object: named, projectId: request.admitted?.project?.id ?? 0 }
}

/** For what Data Owners and administrators may do: a key is used as an administrator's only with ADMIN. */
export async function requireAdminScopeUnlessOwner(request: FastifyRequest): Promise<void> {
  if (request.caller.account.isAdmin && request.project.role !== 'owner')
    await requireScopes(request, 'ADMIN')
}
