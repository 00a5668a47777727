/**
 * Gives a thread its own descriptor of another thread's socket. Node's transfer of handles calls `dup`, whose result
 * child processes inherit: they would keep the connection open after the broker has closed it. Setting close-on-exec
 * afterwards is too late, because a program that embeds the broker can start a process at any moment.
 *
 * The target's reservation for a moving socket must not expire: after a stall, its timer would fire first and drop it.
 */
import { fstatSync } from 'node:fs'
import { loadFfi } from './ffi.ts'

/** `F_DUPFD_CLOEXEC` */
const duplicateCloseOnExec = 1030
/** A copy must not get descriptor 0, 1 or 2, because libuv takes those for standard streams and never closes them. */
const descriptorMin = 3

/** Identifies a socket across threads. The inode is needed because the number of a closed descriptor is reused. */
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

/** Duplicates the socket's descriptor. Returns undefined if it has been closed or cannot be duplicated. */
export function copySocket ({ fd, inode }: SocketName): number | undefined {
  if (nameSocket(fd)?.inode !== inode) return undefined
  try {
    calls ??= bindCalls()
  } catch {
    return undefined
  }
  const copy = calls.fcntl(fd, duplicateCloseOnExec, descriptorMin)
  if (copy < 0) return undefined
  // Check the inode again, because the owning thread may have closed `fd` meanwhile, and the number may be reused.
  if (nameSocket(copy)?.inode === inode) return copy
  calls.close(copy)
  return undefined
}
