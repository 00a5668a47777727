/**
 * The load of append requests: many connections, some requests in flight on each, every request's bytes built before.
 * All requests that a read's answers make room for leave in one write, so that the loader costs less than what it
 * loads.
 */
import type { Socket } from 'node:net'
import { percentiles, type Percentiles } from '../harness.ts'
import { connectTo, type Login } from '../../test/support/wire/login.ts'
import { type Observed, observe } from './observe.ts'

/** How one connection speaks to its server. */
export interface AppendProtocol {
  /** Request frames back to back, at least as many as may be in flight. */
  readonly frames: Buffer
  readonly frameBytes: number
  readonly frameCount: number
  /** Sent at connect; what the server says first is then not looked at. */
  readonly greeting?: Uint8Array
  /** Left out: that of the load. */
  readonly port?: number
  /** How many requests the server asked to send again; they are not, and do not count as done. */
  readonly refused?: number
  /** Prepares frame `index` to be sent as this connection's request number `sequence`. */
  stamp(index: number, sequence: number): void
  /**
   * Checks the answer at `at`; returns where it ends, or -1 when more bytes are needed. @throws when it is not the
   * right one
   */
  parse(bytes: Buffer, at: number, end: number): number
}

export interface AppendLoad {
  readonly port: number
  readonly login?: Login | undefined
  readonly connections: number
  readonly inFlight: number
  readonly warmupRequests: number
  readonly requests: number
  /** No request is started after that. */
  readonly secondsMax: number
  /** The same for the warm-up; `secondsMax` when left out. */
  readonly warmupSecondsMax?: number
  readonly serverPid: number
}

export interface AppendOutcome extends Observed {
  /** Without refused ones. */
  readonly requests: number
  readonly refused: number
  readonly latencyMs: Percentiles
}

const shared = Buffer.allocUnsafeSlow(256 * 1024)

type PhaseSize = Pick<AppendLoad, 'requests' | 'secondsMax'>

/** What the connections share in one phase. */
class Phase {
  readonly latencies: Float64Array
  readonly deadline: number
  left: number
  open = 0
  done = 0
  #resolve!: () => void
  #reject!: (error: Error) => void
  readonly finished: Promise<void>

  constructor ({ requests, secondsMax }: PhaseSize) {
    this.left = requests
    this.latencies = new Float64Array(requests)
    this.deadline = performance.now() + secondsMax * 1000
    this.finished = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  answered (latencyMs: number): void {
    this.latencies[this.done++] = latencyMs
  }
  end (): void {
    this.#resolve()
  }
  fail (error: Error): void {
    this.#reject(error)
  }
}

class Connection {
  readonly #protocol: AppendProtocol
  readonly #socket: Socket
  readonly #sentAt: Float64Array
  readonly connected: Promise<void>
  #phase: Phase | undefined
  #sent = 0
  #answered = 0
  /** The start of an answer that a read cut off. */
  #carry = Buffer.alloc(0)

  constructor (protocol: AppendProtocol, load: AppendLoad) {
    this.#protocol = protocol
    this.#sentAt = new Float64Array(protocol.frameCount)
    let greeted = protocol.greeting === undefined
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.connected = promise
    const callback = (bytes: number): boolean => {
      if (greeted) this.#received(bytes)
      else {
        greeted = true
        resolve()
      }
      return true
    }
    const greet = (): unknown => greeted ? resolve() : this.#socket.write(protocol.greeting!)
    const fail = (error: Error): void => this.#phase === undefined ? reject(error) : this.#phase.fail(error)
    this.#socket = connectTo(protocol.port ?? load.port, load.login, { buffer: shared, callback }, greet)
    this.#socket.on('error', fail)
    this.#socket.on('close', () => fail(new Error('the server closed a connection')))
  }

  start (phase: Phase, inFlight: number): void {
    this.#phase = phase
    this.#send(inFlight)
  }

  close (): void {
    this.#phase = undefined
    this.#socket.destroy()
  }

  #received (bytes: number): void {
    const phase = this.#phase!
    const now = performance.now()
    let [buffer, end] = [shared, bytes]
    if (this.#carry.length > 0) {
      buffer = Buffer.concat([this.#carry, shared.subarray(0, bytes)])
      end = buffer.length
      this.#carry = Buffer.alloc(0)
    }
    let at = 0
    let responses = 0
    try {
      while (at < end) {
        const next = this.#protocol.parse(buffer, at, end)
        if (next < 0) break
        at = next
        phase.answered(now - this.#sentAt[this.#answered++ % this.#protocol.frameCount]!)
        responses++
      }
    } catch (error) {
      return phase.fail(error as Error)
    }
    if (at < end) this.#carry = Buffer.from(buffer.subarray(at, end))
    phase.open -= responses
    this.#send(responses)
    if (phase.open === 0) phase.end()
  }

  #send (wanted: number): void {
    const phase = this.#phase!
    const now = performance.now()
    if (now >= phase.deadline) phase.left = 0
    const count = Math.min(wanted, phase.left)
    if (count === 0) return
    phase.left -= count
    phase.open += count
    const { frames, frameBytes, frameCount } = this.#protocol
    const first = this.#sent % frameCount
    for (let index = 0; index < count; index++) {
      const slot = (first + index) % frameCount
      this.#protocol.stamp(slot, this.#sent++)
      this.#sentAt[slot] = now
    }
    const straight = Math.min(count, frameCount - first)
    this.#socket.write(frames.subarray(first * frameBytes, (first + straight) * frameBytes))
    if (straight < count) this.#socket.write(frames.subarray(0, (count - straight) * frameBytes))
  }
}

/** Runs warm-up and load. @throws when an answer is wrong or a connection ends */
export async function runAppends (load: AppendLoad, protocols: readonly AppendProtocol[]): Promise<AppendOutcome> {
  const appends = await openAppends(load, protocols)
  try {
    return await appends.run()
  } finally {
    appends.close()
  }
}

/** Opens the connections of a load, which can then run several times. */
export async function openAppends (
  load: AppendLoad,
  protocols: readonly AppendProtocol[]
): Promise<{ run(): Promise<AppendOutcome>, close(): void }> {
  const connections = protocols.map(protocol => new Connection(protocol, load))
  await Promise.all(connections.map(connection => connection.connected))
  const run = async (size: PhaseSize): Promise<Phase> => {
    const phase = new Phase(size)
    if (size.requests === 0) return phase
    for (const connection of connections) connection.start(phase, load.inFlight)
    await phase.finished
    return phase
  }
  const measure = async (): Promise<AppendOutcome> => {
    await run({ requests: load.warmupRequests, secondsMax: load.warmupSecondsMax ?? load.secondsMax })
    const rejections = (): number => protocols.reduce((sum, protocol) => sum + (protocol.refused ?? 0), 0)
    const rejectedBefore = rejections()
    let phase!: Phase
    const observed = await observe(load.serverPid, async () => {
      phase = await run(load)
    })
    const refused = rejections() - rejectedBefore
    return {
      ...observed,
      requests: phase.done - refused,
      refused,
      latencyMs: percentiles(phase.latencies.subarray(0, phase.done))
    }
  }
  return { run: measure, close: () => connections.forEach(connection => connection.close()) }
}
