/**
 * The lock of a data folder, which ends with its process even after a kill -9. No single mechanism works everywhere, so
 * a broker takes each of these locks that it can, in this order, and gives up if one is held:
 *
 * 1. A name outside the folder: an abstract socket on Linux, or a named pipe on Windows. It works on any file system,
 *    but other containers do not see it.
 * 2. A lock on the file `meta/lock`. All containers see it, whatever path they use.
 * 3. The socket file `lock`, which is held if it accepts a connection. Replacing a dead one takes several steps, which
 *    the second lock protects.
 *
 * Versions before 0.4.0 take only the first and third locks. If such a broker's path is too long for a socket, only its
 * own container sees it. A file system with neither file locks nor socket files is refused, except on Windows. On Unix,
 * a program that embeds the broker ends the file lock by reading `meta/lock`; the other locks remain.
 */
import { mkdtemp, realpath, rm, symlink } from 'node:fs/promises'
import net from 'node:net'
import { join, relative, resolve } from 'node:path'
import { type Disk, errorCode, ignoreDiskFull } from './disk.ts'
import { lockFile } from './file-lock.ts'
import { isLinux, isWindows } from './systems.ts'

/** The longest socket path, in bytes, that every operating system accepts. */
const socketPathMax = 100
const connectTimeoutMs = 1000

export interface FolderLock {
  release(): Promise<void>
}

/** Another process has locked the data folder, which is an operator's mistake. */
export class FolderLockedError extends Error {
  override name = 'FolderLockedError'
}

type Release = () => void | Promise<void>
type Lock = Release | 'taken'

/**
 * Acquires the lock.
 *
 * @param folder    an existing folder that has the folder `meta`
 * @param identity  identifies the folder on this machine regardless of its path: device and inode
 * @throws FolderLockedError  another running process holds the lock
 */
export async function lockFolder (disk: Disk, folder: string, identity: string): Promise<FolderLock> {
  const releases: Release[] = []
  const release = async (): Promise<void> => {
    while (releases.length > 0) await releases.pop()!()
  }
  /** Returns the reason if the lock is impossible here. */
  const hold = (lock: Lock | Error): Error | undefined => {
    if (lock === 'taken') {
      throw new FolderLockedError(`${folder} is in use by another broker: stop it, or choose another data_dir`)
    }
    if (typeof lock !== 'function') return lock
    releases.push(lock)
    return undefined
  }
  try {
    if (isLinux) hold(await listen(`\0${nameFor(identity)}`))
    // Not all file systems of Windows have unique inodes. The real path has no links, and each name in its true case.
    if (isWindows) hold(await listen(`\\\\.\\pipe\\${nameFor(await realpath(folder))}`))
    const noFileLock = hold(await takeFileLock(disk, resolve(folder, 'meta', 'lock')))
    const noSocket = isWindows ? undefined : hold(await takeSocketLock(disk, folder).catch((error: Error) => error))
    if (noFileLock === undefined || noSocket === undefined) return { release }
    if (/^E(ACCES|ROFS|NOSPC|DQUOT)$/.test(errorCode(noSocket) ?? '')) throw noSocket
    throw new Error(
      `data_dir ${folder} cannot be used: neither a file lock (${noFileLock.message}) nor a socket file ` +
        `(${errorCode(noSocket)}) works there to keep a second broker out; choose a folder on a local disk`
    )
  } catch (error) {
    await release()
    throw error
  }
}

function nameFor (identity: string): string {
  // Load node:crypto only here, because the worker threads import this file too and do not need that module.
  const { createHash } = process.getBuiltinModule('node:crypto')
  return `ringmq-${createHash('sha256').update(identity).digest('hex').slice(0, 32)}`
}

async function takeFileLock (disk: Disk, path: string): Promise<Lock | Error> {
  // Open the file only to create it with the right mode. On Unix, closing it releases all of this process's locks.
  if (await disk.stat(path) === undefined) await disk.open(path, 'write').then(file => file.close(), ignoreDiskFull)
  return lockFile(path)
}

async function takeSocketLock (disk: Disk, folder: string): Promise<Lock> {
  const path = resolve(folder, 'lock')
  const lockAt = async (address: string): Promise<Lock> => {
    const lock = await listen(address)
    if (lock !== 'taken' || await isAlive(address)) return lock
    await disk.remove(path)
    return await listen(address)
  }
  const short = [path, relative('.', path)].find(address => Buffer.byteLength(address) <= socketPathMax)
  if (short !== undefined) return await lockAt(short)
  // Reach the folder through a link. It is not made in os.tmpdir(), whose own path may be too long.
  const links = await mkdtemp('/tmp/ringmq-')
  try {
    await symlink(resolve(folder), join(links, 'data'))
    const lock = await lockAt(join(links, 'data', 'lock'))
    // A closing socket removes its file by the address, which will no longer lead there.
    return lock === 'taken' ? lock : async () => await disk.remove(path).then(lock, lock)
  } finally {
    await rm(links, { recursive: true })
  }
}

function listen (path: string): Promise<Lock> {
  return new Promise((resolve, reject) => {
    const server = net.createServer(socket => socket.destroy())
    server.on('error', error => errorCode(error) === 'EADDRINUSE' ? resolve('taken') : reject(error))
    // Without `exclusive`, the workers of node:cluster would share one socket, and each would believe it has the lock.
    server.listen({ path, exclusive: true }, () => {
      server.unref()
      resolve(async () => await server[Symbol.asyncDispose]())
    })
  })
}

function isAlive (path: string): Promise<boolean> {
  return new Promise(resolve => {
    const socket = net.connect(path)
    const done = (alive: boolean): void => {
      socket.destroy()
      resolve(alive)
    }
    socket.once('connect', () => done(true))
    // EAGAIN comes from a process that is too busy to accept, or is suspended.
    socket.once('error', error => done(errorCode(error) === 'EAGAIN'))
    socket.setTimeout(connectTimeoutMs, () => done(true))
  })
}
