/**
 * Ports for servers that must know their port before they start. Every other server listens on port 0.
 *
 * A port that the kernel chose is unsafe once it is closed: the next listener or outgoing connection of any process
 * may get it. These ports lie below the ephemeral range, where the kernel chooses none, and each process hands out
 * only ports of blocks that it owns. A process owns a block while it listens on the block's first port.
 */
import { createServer, type Server } from 'node:net'

/** The ephemeral range begins at 32768 on Linux, and at 49152 on macOS and Windows. */
const firstPort = 12_000
const blockCount = 160
const blockPorts = 128

/** The ports of this process's newest block that were not handed out yet; `end` is exclusive. */
let unused = { next: 0, end: 0 }
/** Calls run one after the other, so that no two of them look at the same port. */
let queue: Promise<unknown> = Promise.resolve()

/** A free port of 127.0.0.1. No other call returns it while this process runs, in this process or in another. */
export async function freePort (): Promise<number> {
  return await freePorts(1)
}

/** The first of `count` consecutive ports as {@link freePort} returns them. @throws when all blocks are taken */
export async function freePorts (count: number): Promise<number> {
  if (count < 1 || count >= blockPorts) throw new RangeError(`cannot find ${count} consecutive ports`)
  const taken = queue.then(async () => await take(count))
  queue = taken.catch(() => {})
  return await taken
}

async function take (count: number): Promise<number> {
  let found = 0
  while (found < count) {
    if (unused.next === unused.end) {
      unused = await claimBlock()
      found = 0
    }
    found = await isFree(unused.next++) ? found + 1 : 0
  }
  return unused.next - count
}

async function claimBlock (): Promise<typeof unused> {
  for (let i = 0; i < blockCount; i++) {
    const first = firstPort + (process.pid + i) % blockCount * blockPorts
    const claim = await listen(first)
    if (claim === undefined) continue
    claim.unref()
    return { next: first + 1, end: first + blockPorts }
  }
  throw new Error(`all ${blockCount} blocks of ports from ${firstPort} on are taken`)
}

/** A service of the machine may listen anywhere in the range. */
async function isFree (port: number): Promise<boolean> {
  const server = await listen(port)
  if (server === undefined) return false
  await new Promise(resolve => server.close(resolve))
  return true
}

/** @returns undefined when the port is in use */
async function listen (port: number): Promise<Server | undefined> {
  const server = createServer(socket => socket.destroy())
  return await new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(undefined)
      else reject(error)
    })
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () => resolve(server))
  })
}
