/**
 * The connection of one beanstalkd client. It passes the input to the {@link Client}, and sends the responses of each
 * event loop turn in one write.
 */
import type { Connection, ConnectionOwner, FirstReceiver, Lender } from '../connection.ts'
import type { Throttle } from '../gateway/throttle.ts'
import type { ResponseKind } from '../responses/response-memory.ts'
import { TrafficMeter } from '../traffic-meter.ts'
import type { Admission } from './admission.ts'
import { Client, type ClientLine } from './client.ts'
import { startCommand } from './commands.ts'
import { Input, type InputOwner } from './input.ts'
import { Line } from './line.ts'
import type { ClientHost } from './client-host.ts'

/** No further command begins while this many response bytes wait to be sent at the end of the event loop turn. */
const textBytesMax = 1024 * 1024
/** The memory of a watched tube with a long name. */
const tubeBytes = 256

export interface SessionHost extends ClientHost {
  closed(session: Session): void
}

export class Session implements ConnectionOwner, FirstReceiver, InputOwner, ClientLine, Lender {
  readonly connection: Connection
  readonly meter: TrafficMeter
  /** Applies the client's quotas. Undefined while the gateway has none. */
  throttle: Throttle | undefined
  readonly #host: SessionHost
  readonly #admission: Admission | undefined
  readonly #client: Client
  readonly #input: Input
  readonly #line = new Line()
  #isDirty = false
  /** The number of writes that the kernel has not accepted yet. */
  #unsent = 0
  /** Whether the client has finished sending. The connection then ends after the last response. */
  #hasEnded = false
  /** Whether further input from the client is ignored. */
  #ignoresInput: boolean
  /** Whether responses are charged to the client's read quota. That begins with its first reserve or peek. */
  #reads = false
  /** Set while a command whose response may be large is in flight. There is at most one. */
  #kind: ResponseKind | undefined
  /** The bytes of the responses that count against the thread's memory until the flush. */
  #heldBytes = 0

  /**
   * @param admission  undefined if security is off
   * @param open       creates the connection that this session owns
   */
  constructor (host: SessionHost, admission: Admission | undefined, open: (session: Session) => Connection) {
    this.#host = host
    this.meter = new TrafficMeter(host.io.now)
    this.#admission = admission
    this.throttle = admission?.throttle
    this.#ignoresInput = admission?.rejection !== undefined
    this.#client = new Client(host, this, admission?.rights)
    this.#input = new Input(host.pool, host.backlog, this)
    this.connection = open(this)
  }

  get openCommands (): number {
    return this.#client.openCommands
  }

  /**
   * Releases the client's jobs, and ends the connection after the responses that are ready.
   * @param reason  the reason for the log; '' if the client ended the session
   */
  end (reason: string): void {
    this.#ignoresInput = true
    this.#hasEnded = false
    this.flush()
    this.#client.leave(reason !== '')
    this.connection.end(reason)
  }

  /** Closes the connection if a job body arrives too slowly. @param elapsedMs  the time since the last call */
  sweep (elapsedMs: number): void {
    if (this.#input.isBodyLate(elapsedMs)) this.connection.destroy('the job body arrived too slowly')
  }

  /** Called when the ACLs have changed. */
  checkRights (): void {
    this.#client.checkRights()
  }

  // ---- input

  receive (chunk: Uint8Array): void {
    this.#input.take(chunk)
  }

  get waits (): boolean {
    return this.#input.waits
  }

  get hasCapacity (): boolean {
    return this.#unsent === 0 && this.#client.text.size < textBytesMax && this.#client.hasCapacity &&
      this.connection.account?.isBehind !== true
  }

  takeLine (bytes: Uint8Array, start: number, end: number): boolean {
    this.checkLine(bytes, start, end)
    if (this.#ignoresInput) return true
    const { throttle } = this
    if (throttle?.select('') !== true) return this.#start(bytes, start, end)
    // The beanstalkd protocol cannot tell a client that it is over its quota, so the command is just delayed.
    if (isPut(bytes, start)) throttle.holdIfExhausted('producer_byte_rate')
    else if (isRead(bytes, start)) {
      this.#reads = true
      throttle.holdRead()
    }
    if (!throttle.admits()) return false
    const startedMs = throttle.beginWork()
    const isTaken = this.#start(bytes, start, end)
    throttle.endWork(startedMs)
    return isTaken
  }

  #start (bytes: Uint8Array, start: number, end: number): boolean {
    const isTaken = startCommand(this.#client, this.#line.reset(bytes, start, end))
    if (isTaken) this.meter.requests++
    return isTaken
  }

  /** Closes the connection if the line is HTTP. Otherwise a web page could make a browser POST commands here. */
  checkLine (bytes: Uint8Array, start: number, end: number): void {
    if (this.#ignoresInput || !isHttp(bytes, start, end)) return
    this.#ignoresInput = true
    this.connection.destroy('the client sent an HTTP request to the port of the job queue')
  }

  takeLongLine (): void {
    this.#client.badFormat()
  }

  takeBody (memory: Uint8Array, size: number, isEnded: boolean): void {
    this.throttle?.charge('producer_byte_rate', size)
    this.#client.takeBody(memory, size, isEnded)
  }

  takeSkipped (): void {
    this.#client.takeSkipped()
  }

  resume (): void {
    this.connection.resume()
    if (this.#hasEnded && !this.#input.isBehind) this.dirty()
  }

  starved (reason = 'no memory left for the input: too many clients send a lot at once'): void {
    this.connection.destroy(reason)
  }

  /** Called when the client has closed its side. The client may still be waiting for responses. */
  ended (): void {
    this.#hasEnded = true
    this.#client.stopWaiting()
    this.dirty()
  }

  handleClosed (): void {
    this.#ignoresInput = true
    this.#input.close()
    this.#client.leave()
    this.throttle?.close()
    this.#admission?.closed()
    this.#host.closed(this)
  }

  // ---- output

  expectBody (bytes: number): void {
    this.#input.expectBody(bytes)
  }

  skipBody (bytes: number): void {
    this.#input.skipBody(bytes)
  }

  quit (): void {
    this.#hasEnded = this.#ignoresInput = true
    this.dirty()
  }

  admitsResponse (name: string, isLookup: boolean): boolean {
    const { account } = this.connection
    if (account === undefined) return true
    const kind = account.memory.kind(name)
    if (!account.admitsNext(kind, this.#input)) return false
    if (isLookup) kind.open.add(this)
    this.#kind = kind
    return true
  }

  keepsTubes (count: number): boolean {
    return this.connection.account?.keep('tubes', count * tubeBytes) !== false
  }

  #hold (bytes: number): void {
    this.connection.account?.add(bytes - this.#heldBytes)
    this.#heldBytes = bytes
  }

  dirty (): void {
    this.#hold(this.#client.text.size)
    if (this.#kind !== undefined && this.openCommands === 0) {
      this.connection.account!.responded(this.#kind, this.#heldBytes)
      this.#kind.open.delete(this)
      this.#kind = undefined
    }
    if (this.#isDirty) return
    this.#isDirty = true
    this.#host.io.flushAtTurnEnd(this)
  }

  /** Sends the responses that were produced during this event loop turn. */
  flush (): void {
    this.#isDirty = false
    this.#hold(0)
    const { text } = this.#client
    if (text.size > 0) {
      if (this.#reads) this.throttle!.chargeRead(text.size)
      const hasLeft = this.connection.send(text.take(), this)
      if (!hasLeft) this.#unsent++
      text.taken(hasLeft)
    }
    this.#resume()
    if (this.#hasEnded && this.#client.openCommands === 0 && !this.#input.isBehind && text.size === 0) this.end('')
  }

  /** Called when the kernel has accepted a write. */
  release (): void {
    this.#unsent--
    this.#resume()
  }

  /** Handles buffered input, now that sent responses have freed capacity. */
  #resume (): void {
    if (this.#input.isBehind) this.#input.resume()
  }
}

/** Whether the line is a `put` command. No other command begins with "pu", so checking two bytes is enough. */
const isPut = (bytes: Uint8Array, start: number): boolean => bytes[start] === 112 && bytes[start + 1] === 117

/** Whether the line is a peek or reserve command. No other commands begin with "pe" or "res". */
const isRead = (bytes: Uint8Array, start: number): boolean =>
  bytes[start + 1] === 101 && (bytes[start] === 112 || (bytes[start] === 114 && bytes[start + 2] === 115))

/** Matches the start of an HTTP request line, or of the `Host` header that every HTTP client sends. */
const httpLine = /^(?:[A-Z]+ (?:\/|\S+ HTTP\/\d)|[Hh][Oo][Ss][Tt]:)/

function isHttp (bytes: Uint8Array, start: number, end: number): boolean {
  // Skip the regular expression for normal commands, which all begin with a lower-case letter other than "h".
  const first = bytes[start]!
  return (first < 97 || first === 104) && httpLine.test(String.fromCharCode(...bytes.subarray(start, end)))
}
