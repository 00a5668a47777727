/**
 * Gives a thread its own descriptor of another thread's socket. Node's transfer of handles calls `dup`, whose result
 * child processes inherit: they would keep the connection open after the broker has closed it. Setting the flag
 * afterwards is too late, because a program that embeds the broker can start a process at any moment.
 */
import { fstatSync } from 'node:fs'
import { loadFfi } from './ffi.ts'

/** `F_DUPFD_CLOEXEC` */
const duplicateCloseOnExec = 1030
/** libuv never closes the descriptors of the standard streams. */
const descriptorMin = 3

/** The number of a closed descriptor is reused, so the inode says which socket is meant. */
export interface SocketName {
  readonly fd: number
  readonly inode: number
}

const bindCalls = () =>
  loadFfi().dlopen(null, {
    fcntl: { return: 'i32', arguments: ['i32', 'i32', 'i32'] },
    close: { return: 'i32', arguments: ['i32'] }
  }).functions

let calls: ReturnType<typeof bindCalls> | undefined

/** Returns undefined unless the descriptor is an open socket. */
export function nameSocket (fd: number): SocketName | undefined {
  try {
    const stats = fstatSync(fd)
    return stats.isSocket() ? { fd, inode: stats.ino } : undefined
  } catch {
    return undefined
  }
}

/** Returns a new descriptor, or undefined if the named one has been closed or the system provides no other. */
export function copySocket ({ fd, inode }: SocketName): number | undefined {
  if (nameSocket(fd)?.inode !== inode) return undefined
  try {
    calls ??= bindCalls()
  } catch {
    return undefined
  }
  const copy = calls.fcntl(fd, duplicateCloseOnExec, descriptorMin)
  if (copy < 0) return undefined
  // The owner may have closed its descriptor since the first check.
  if (nameSocket(copy)?.inode === inode) return copy
  calls.close(copy)
  return undefined
}
