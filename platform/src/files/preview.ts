/** A bounded look at the beginning or the end of a file. */
import { isUtf8 } from 'node:buffer'
import { StringDecoder } from 'node:string_decoder'
import type { FileHandle } from '@hopbine/client/index.ts'

export const PREVIEW_BYTES_MAX = 384 * 1024
/** Bytes of a UTF-8 character behind its first. */
const CONTINUATION_BYTES_MAX = 3

export interface Preview {
  /** `base64` for what is not text. */
  readonly encoding: 'utf-8' | 'base64'
  readonly content: string
  /** Of the whole file, in bytes. */
  readonly size: number
  readonly isTruncated: boolean
}

/** At most `bytes` of the file; a character that the cut goes through is left out. */
export async function preview(file: FileHandle, end: 'head' | 'tail', bytes: number): Promise<Preview> {
  const { size } = file
  const memory = Buffer.alloc(Math.min(bytes, size))
  const piece = memory.subarray(0, await file.read(memory, end === 'head' ? 0 : size - memory.length))
  const isTruncated = piece.length < size
  const text = isTruncated ? wholeCharacters(piece, end) : piece
  if (isUtf8(text) && !text.includes(0)) {
    return { encoding: 'utf-8', content: text.toString(), size, isTruncated }
  }
  return { encoding: 'base64', content: piece.toString('base64'), size, isTruncated }
}

function wholeCharacters(piece: Buffer, end: 'head' | 'tail'): Buffer {
  if (end === 'head') return piece.subarray(0, Buffer.byteLength(new StringDecoder().write(piece)))
  let start = 0
  while (start < CONTINUATION_BYTES_MAX && ((piece[start] ?? 0) & 0xc0) === 0x80) start += 1
  return piece.subarray(start)
}
