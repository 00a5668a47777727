/** Reserves disk space for a file without writing it; see fallocate(2). Node.js has no call for that. */
import { ffiProblem, loadFfi } from './ffi.ts'

/** Returns a function that extends a file with zeros and tells whether it could, or undefined if there is none. */
export function openAllocate (): ((fd: number, position: number, bytes: number) => boolean) | undefined {
  if (ffiProblem() !== undefined) return undefined
  try {
    const { fallocate } = loadFfi().dlopen(null, {
      fallocate: { return: 'i32', arguments: ['i32', 'i32', 'i64', 'i64'] }
    }).functions
    return (fd, position, bytes) => fallocate(fd, 0, BigInt(position), BigInt(bytes)) === 0
  } catch {
    return undefined
  }
}
