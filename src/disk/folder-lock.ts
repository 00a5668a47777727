/**
 * A folder lock that ends with its process: a listening Unix socket. A second process cannot bind the same socket, and
 * the operating system closes it even after a kill -9. It is the broker's only use of node:net outside net/.
 *
 * On Linux two sockets are held. An abstract socket, named after the folder's device and inode, is acquired atomically
 * and leaves no file, but is visible only within one network namespace. A socket file in the folder is therefore held
 * too, for containers that share the folder. Connecting to that file tells whether its process is still alive.
 */
import net from 'node:net'
import { join, relative } from 'node:path'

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

function listen (path: string): Promise<net.Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = net.createServer(socket => socket.destroy())
    server.once('error', error => {
      if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') resolve(undefined)
      else reject(error)
    })
    // Without `exclusive`, the workers of node:cluster would share one socket, and each would believe it has the lock.
    server.listen({ path, exclusive: true }, () => {
      server.unref()
      resolve(server)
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
    socket.once('error', () => done(false))
    socket.setTimeout(connectTimeoutMs, () => done(true))
  })
}

function closeServer (server: net.Server): Promise<void> {
  return new Promise(resolve => server.close(() => resolve()))
}

/**
 * Acquires the lock.
 *
 * @param folder    an existing folder
 * @param identity  identifies the folder on this machine regardless of its path: device and inode
 * @param unlink    removes a socket file that a dead process left
 * @throws FolderLockedError  another running process holds the lock
 */
export async function lockFolder (
  folder: string,
  identity: string,
  unlink: (path: string) => Promise<void>
): Promise<FolderLock> {
  const servers: net.Server[] = []
  const release = async (): Promise<void> => {
    await Promise.all(servers.map(closeServer))
  }
  const taken = new FolderLockedError(`${folder} is in use by another broker: stop it, or choose another data_dir`)
  if (process.platform === 'linux') {
    // Load node:crypto only here, because the worker threads import this file too and do not need that module.
    const { createHash } = process.getBuiltinModule('node:crypto')
    const name = createHash('sha256').update(identity).digest('hex').slice(0, 32)
    const abstract = await listen(`\0ringmq-${name}`)
    if (abstract === undefined) throw taken
    servers.push(abstract)
  }
  const full = join(folder, 'lock')
  const near = relative(process.cwd(), full)
  const path = near.length < full.length ? near : full
  // The path may be too long for a socket file. On Linux the socket opened above is then the only lock; elsewhere,
  // fail.
  if (Buffer.byteLength(path) > socketPathMax) {
    if (servers.length > 0) return { release }
    throw new Error(`the path of data_dir is too long for a lock: ${path}`)
  }
  let server = await listen(path)
  if (server === undefined) {
    if (await isAlive(path)) {
      await release()
      throw taken
    }
    await unlink(path)
    server = await listen(path)
    if (server === undefined) {
      await release()
      throw taken
    }
  }
  servers.push(server)
  return { release }
}
