/** The check of the private interface `socket-handles`, and the real connection on which such checks run. */
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import net from 'node:net'
import type { NodeSocket, ReadInto } from './client-socket.ts'
import { openSocket } from './node-sockets.ts'
import { FirstReader } from './first-reader.ts'
import { listenLocally, newLocalSocket } from './local-socket.ts'
import { descriptorOf, takeHandle } from './socket-internals.ts'

export interface Pair {
  readonly client: net.Socket
  /** The client's other end, which has not begun to read. */
  readonly accepted: net.Socket
  /** Returns the socket, and destroys it when the check ends. */
  readonly keep: <Socket extends NodeSocket>(socket: Socket) => Socket
}

/** Connects two sockets of this thread, which stay open until `ended` aborts. */
export async function connectPair (ended: AbortSignal): Promise<Pair> {
  const keep: Pair['keep'] = socket => {
    ended.addEventListener('abort', () => socket.destroy())
    return socket.on('error', () => {})
  }
  const local = newLocalSocket()
  const server = await listenLocally(local, keep)
  ended.addEventListener('abort', () => server.close())
  const client = keep(net.connect(local.address))
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
  return { client, accepted, keep }
}

/** Rejects unless the reader that is given to `open` finds `expected` in its own buffers, of which it needs several. */
export async function expectReads (expected: string, open: (read: ReadInto) => void): Promise<void> {
  let text = ''
  await new Promise<void>(resolve =>
    open({
      buffer: () => Buffer.alloc(2),
      callback: (count, buffer) => {
        text += String.fromCharCode(...buffer.subarray(0, count))
        if (text.length >= expected.length) resolve()
        return true
      }
    })
  )
  if (text !== expected) throw new Error("a read did not land in its reader's buffer")
}

/** Passes a handle from one reader to the next, as a port that can speak TLS does, and writes to its descriptor. */
export async function checkHandles (ended: AbortSignal): Promise<void> {
  const { client, accepted, keep } = await connectPair(ended)
  client.write('abcdef')
  const stopped = Promise.withResolvers<void>()
  const firstByte = new Uint8Array(1)
  const first = new FirstReader(
    takeHandle(accepted),
    { buffer: () => firstByte, callback: () => false },
    stopped.resolve
  )
  keep(first.socket)
  await stopped.promise
  let socket!: NodeSocket
  await expectReads('bcdef', read => {
    socket = keep(openSocket(first.release(), read))
  })
  // Only Linux writes to descriptors, and Windows has none.
  if (process.platform !== 'linux') return
  writeSync(descriptorOf(socket as net.Socket), 'g')
  await once(client, 'data')
}
