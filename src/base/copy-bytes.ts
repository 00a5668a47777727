/**
 * Copies bytes to or from memory that threads share. `set` copies such memory one byte at a time unless source and
 * target are aligned alike, which takes ten times as long as the `memmove` behind `Buffer.prototype.copy`.
 */
import { assert } from './assert.ts'

const { copy } = Buffer.prototype as Buffer
/** Below this size, `set` is faster, because `Buffer.prototype.copy` has the overhead of a native call. */
const nativeBytesMin = 256

/** Copies all of `source` to `target`, from position `at` on. */
export function copyBytes (source: Uint8Array, target: Uint8Array, at: number): void {
  if (source.length < nativeBytesMin) target.set(source, at)
  else assert(copy.call(source, target, at) === source.length, 'a copy fits into its target')
}
