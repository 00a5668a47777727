/**
 * The thread that holds the connections of a flood. None of them logs in, and each is replaced when it closes. It posts
 * one message when all have connected and both kinds of handshake have had a response, and its counts on request.
 */
import { connect, type Socket } from 'node:net'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { parentPort, workerData } from 'node:worker_threads'
import { clientHello } from './client-hello.ts'

export interface StrangerOptions {
  readonly connections: number
  /** Ports of 127.0.0.1. */
  readonly clientPorts: readonly number[]
  readonly linkPorts: readonly number[]
  readonly ca: string
}

export interface StrangerCounts {
  opened: number
  /** Completed TLS handshakes. */
  handshakes: number
  /** Replayed first messages to which a broker has responded. They cost the stranger nothing. */
  hellos: number
  /** The average number of open connections. */
  open: number
}

const { connections, clientPorts, linkPorts, ca } = workerData as StrangerOptions
const addresses = 8
const secureContext = createSecureContext({ ca })
const hello = await clientHello({})
const counts: StrangerCounts = { opened: 0, handshakes: 0, hellos: 0, open: 0 }
const connected = new Set<number>()
const open = new Set<Socket>()
const samples: number[] = []

type Behaviour = (socket: Socket) => void
const silent: Behaviour = socket => socket.resume()
const stalled: Behaviour = socket => socket.resume().write(hello.subarray(0, 100))
const replaying: Behaviour = socket =>
  socket.once('data', () => {
    counts.hellos++
    socket.resetAndDestroy()
  }).write(hello)
const shaking = (then: Behaviour): Behaviour => socket => {
  const secured = connectTls({ socket, secureContext, servername: 'localhost' }, () => {
    counts.handshakes++
    then(secured)
  }).on('error', () => socket.destroy())
}

/** Half of the connections fall silent at some stage, and the other half keep making handshakes. */
const kinds: ReadonlyArray<readonly [ports: readonly number[], Behaviour]> = [
  [clientPorts, silent],
  [linkPorts, silent],
  [clientPorts, stalled],
  [linkPorts, stalled],
  [clientPorts, shaking(silent)],
  [clientPorts, shaking(socket => socket.end())],
  [clientPorts, shaking(socket => socket.end())],
  [clientPorts, replaying],
  [clientPorts, replaying],
  [linkPorts, replaying]
]

function hold (index: number): void {
  const [ports, behave] = kinds[index % kinds.length]!
  const round = Math.floor(index / kinds.length)
  const localAddress = `127.0.0.${2 + round % addresses}`
  const socket = connect({ host: '127.0.0.1', port: ports[round % ports.length]!, localAddress }, () => {
    counts.opened++
    connected.add(index)
    open.add(socket)
    behave(socket)
  })
  socket.on('error', () => {}).on('close', () => setTimeout(hold, open.delete(socket) ? 0 : 100, index))
}

for (let index = 0; index < connections; index++) hold(index)
setInterval(() => {
  if (connected.size < connections || counts.handshakes === 0 || counts.hellos === 0) return
  if (samples.push(open.size) === 1) parentPort!.postMessage('flooding')
}, 100)
parentPort!.on(
  'message',
  () =>
    parentPort!.postMessage({
      ...counts,
      open: Math.round(samples.reduce((sum, count) => sum + count) / samples.length)
    })
)
