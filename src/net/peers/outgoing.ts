/**
 * The connection from this thread to a peer. It reconnects for as long as the peer is known.
 *
 * ```
 *              connect                opened: hello            welcome
 *  waiting ---------------> connecting ---------> greeting -------------> open
 *     ^   after a back-off,     |                    |                      |
 *     |   or seen alive         | refused, lost,     | rejected, lost,      | lost, replaced
 *     +-------------------------+--------------------+----------------------+
 *                                  timed out            timed out
 * ```
 * Frames are dropped until the peer answers the hello with a welcome, because that sets the protocol version. Unsent
 * frames are also dropped when a connection ends, because it is unknown how many of them arrived.
 *
 * A link dials the last known addresses of the peer's name, and has the name looked up meanwhile. If they change before
 * the link is open, it dials again at once. So no attempt waits for a lookup.
 *
 * An open link may try one more connection each second, to reach another thread of the peer (see pairing.ts). If that
 * succeeds, new frames wait in the new connection's queue until the peer has answered a last probe on the old one. So
 * the switch loses no frame. Until then the old connection is checked as usual, and if either ends, both do.
 */
import { backOffMs } from '../../base/back-off.ts'
import type { PeerAddress } from '../../replication/replica/link-messages.ts'
import { ProtocolError } from '../../protocol/protocol-error.ts'
import { Reader } from '../../protocol/reader.ts'
import type { TimerId } from '../../runtime/actor.ts'
import type { FramePool } from '../frame-pool.ts'
import {
  type Acceptor,
  FrameKey,
  helloFrame,
  Purpose,
  readHeader,
  readRejection,
  readWelcome,
  RejectReason,
  rejectReasonNames,
  unpairedAcceptor,
  type Hello
} from './frames.ts'
import { Pairing } from './pairing.ts'
import { type Chunk, SendQueue, type SendLimits } from './send-queue.ts'
import type { CloseReason, FrameConnection, FrameHandler } from './transport.ts'

/**
 * The time limit for connecting and completing the handshake. It is short, because a stalled thread of the peer may
 * have accepted the connection, and a new attempt may reach another thread. A long election timeout extends it, because
 * the network may then be slow.
 */
const openMsMax = { [Purpose.bulk]: 2000, [Purpose.beat]: 1000 } as const
const retryBackOff = { firstMs: 50, msMax: 2000 }
/** A connection that stayed open this long resets the back-off, or repeated failovers would take ever longer. */
const stableMs = 1000
/**
 * An open connection is probed with a hello frame every second, and is closed after this many probes in a row get no
 * response. Probes are sent only while the send queue is empty, so at most the kernel's buffers can delay them.
 */
const unacknowledgedHellosMax = 30
/** The correlation id of the probes that follow a connection's last message. All other hellos have 0. */
const lastProbe = 1

export interface OutgoingHost {
  /** The monotonic time in milliseconds, cached during this event loop turn or the previous one. */
  readonly now: number
  readonly thread: number
  readonly pool: FramePool
  readonly sendLimits: SendLimits
  /** How long a peer may be silent before it counts as down. */
  readonly silentMsMax: number
  /** Looks the peer's name up in the background, and returns whether an address is already known. */
  lookUp(peer: PeerAddress): boolean
  connect(peer: PeerAddress, handler: FrameHandler): FrameConnection
  hello(peer: PeerAddress, purpose: Purpose): Hello
  /** Calls `due` after `delayMs`, unless the timer is cancelled. */
  later(delayMs: number, due: () => void): TimerId
  cancel(timer: TimerId): void
  /** Returns a random number in [0, 1). */
  nextRandom(): number
  sent(bytes: number): void
  dropped(frames: number): void
  opened(link: Outgoing): void
  /** Called for each further welcome, which may be the first with an incarnation if the peer was still starting. */
  confirmed(link: Outgoing): void
  /** Called when a peer has found another process at this broker's registered address. */
  rejectedAsDuplicate(reason: string): void
  /**
   * Called when the link's connection ended or could not be opened, except after {@link Outgoing.renew}. `absent` means
   * that the peer is certainly not at its address.
   */
  lost(link: Outgoing, reason: string, how: { readonly wasOpen: boolean, readonly absent: boolean }): void
  /**
   * Handles a frame from the peer on an open connection. `body` is positioned after the header.
   * @throws ProtocolError  if the frame is malformed
   */
  onResponse(link: Outgoing, key: number, body: Reader, correlation: number): void
}

export class Outgoing {
  readonly peer: PeerAddress
  readonly purpose: Purpose
  readonly pairing: Pairing
  /** Set by `PeerLinks` while this link has new frames to flush at the end of the event loop turn. */
  isDirty = false
  readonly #host: OutgoingHost
  readonly #chunkBytes: number
  #attempt: Attempt | undefined
  /** A replaced connection for beats. The link returns to it if it responds before a new one is open. */
  #replaced: Attempt | undefined
  /** The connection that may succeed the open one. Once it is open itself, it queues all new frames. */
  #next: Attempt | undefined
  #failures = 0
  #retry: TimerId | undefined
  #closed = false

  constructor (
    host: OutgoingHost,
    peer: PeerAddress,
    { purpose, chunkBytes }: { purpose: Purpose, chunkBytes: number }
  ) {
    this.#host = host
    this.peer = peer
    this.purpose = purpose
    this.pairing = new Pairing(host.thread)
    this.#chunkBytes = chunkBytes
  }

  /** Whether the handshake of the current connection is complete. */
  get isOpen (): boolean {
    return this.#attempt?.isOpen === true
  }
  /** Whether the peer's machine has accepted the current connection, as it does even for a paused process. */
  get isReached (): boolean {
    return this.isOpen || this.#attempt?.isReached === true
  }
  /** The agreed protocol version, while the link is open. */
  get version (): number {
    return this.#attempt?.version ?? 0
  }
  /** The peer's thread that reads the connection, or 0 if the peer does not say. */
  get peerThread (): number {
    return this.#attempt?.acceptor.thread ?? 0
  }
  /** Identifies the peer's process, if it says so. */
  get peerIncarnation (): number | undefined {
    return this.#attempt?.incarnation
  }
  get openedAt (): number {
    return this.#attempt?.openedAt ?? 0
  }

  /** Begins a connection attempt, unless the link is already connecting or open. */
  connect (): void {
    if (this.#closed || this.isOpen) return
    const hasAddress = this.#host.lookUp(this.peer)
    if (this.#attempt !== undefined) return
    if (hasAddress) this.redial()
    else if (this.#retry === undefined) this.#retryLater()
  }

  /** Begins a connection attempt in place of any other, unless the link is open. */
  redial (): void {
    if (this.#closed || this.isOpen) return
    this.#endAttempt('the peer has a new address')
    this.#attempt = new Attempt(this, this.#host, this.#chunkBytes)
  }

  /**
   * Reserves send space for a frame of `bytes`. The caller writes it into the returned chunk at `filled - bytes`.
   * @returns undefined if the frame must be dropped
   */
  add (bytes: number): Chunk | undefined {
    return (this.#next?.isOpen === true ? this.#next : this.#attempt)?.add(bytes)
  }

  flush (): void {
    this.pairing.isUsed = true
    this.#attempt?.flush()
  }

  /**
   * Checks every second that the connection still reaches the peer. A dead TCP connection accepts small frames for a
   * quarter of an hour, and heartbeats do not reveal it because they use another connection.
   * @param silentChecksMax  ends the connection after this many checks without word that the peer reads from it
   */
  check (silentChecksMax: number): void {
    this.#attempt?.check(silentChecksMax)
    // An attempt at an outdated address may take its whole time limit, in which a new address must not go unnoticed.
    if (!this.isOpen) this.#host.lookUp(this.peer)
    if (this.isOpen && this.#next === undefined && this.pairing.takeDial()) {
      this.#next = new Attempt(this, this.#host, this.#chunkBytes)
    }
  }

  /** Ends the current connection, which may be dead without any error, and opens another at once. */
  renew (reason: string): void {
    const attempt = this.#attempt
    if (this.#closed || attempt === undefined || !attempt.isOpen) return
    this.#attempt = undefined
    this.#endNext()
    if (this.purpose === Purpose.beat) this.#replaced = attempt
    else attempt.abandon(reason)
    this.connect()
  }

  /** Called when the handshake of an attempt is complete. */
  opened (attempt: Attempt): void {
    if (attempt !== this.#next) this.#use(attempt)
    else if (attempt.version !== this.version || !this.pairing.canSwitchTo(attempt.acceptor)) {
      this.#endNext()
    } else this.#attempt!.drain()
  }

  /** Called when the peer has read every message of the current connection, so that the next one can take over. */
  drained (): void {
    const next = this.#next
    if (next?.isOpen !== true) return
    this.#next = undefined
    this.#failures = 0
    this.#replaced = this.#attempt
    this.#use(next)
    next.flush()
  }

  /** Called for each response on an open connection. */
  responded (attempt: Attempt): void {
    if (attempt !== this.#replaced) return
    this.#replaced = undefined
    this.#endAttempt('not needed')
    this.#use(attempt)
  }

  #use (attempt: Attempt): void {
    this.#attempt = attempt
    this.#endReplaced()
    this.pairing.reached(attempt.acceptor)
    this.#host.opened(this)
  }

  #endNext (): void {
    this.#next?.abandon('not needed')
    this.#next = undefined
  }

  #endReplaced (): void {
    this.#replaced?.abandon('replaced by a newer one')
    this.#replaced = undefined
  }

  /** Closes the link permanently. */
  close (reason: string): void {
    this.#closed = true
    this.#endReplaced()
    this.#endNext()
    this.#endAttempt(reason)
  }

  /** Ends the current connection, or the wait for the next one. */
  #endAttempt (reason: string): void {
    if (this.#retry !== undefined) this.#host.cancel(this.#retry)
    this.#retry = undefined
    this.#attempt?.abandon(reason)
    this.#attempt = undefined
  }

  /** Called when an attempt ends. Schedules a retry with exponential back-off and jitter. */
  ended (attempt: Attempt, reason: string, absent: boolean): void {
    if (attempt === this.#next) {
      this.#next = undefined
      // Its queued frames are lost, which only the end of the link can report.
      if (attempt.isOpen) this.#attempt!.abandon(reason)
    }
    if (attempt === this.#replaced) this.#replaced = undefined
    if (this.#attempt !== attempt) return
    this.#attempt = undefined
    this.#endNext()
    const wasOpen = attempt.isOpen
    if (wasOpen && this.#host.now - attempt.openedAt > stableMs) this.#failures = 0
    this.#retryLater()
    this.#host.lost(this, reason, { wasOpen, absent })
  }

  #retryLater (): void {
    const retryMs = backOffMs(retryBackOff, ++this.#failures)
    this.#retry = this.#host.later(retryMs * (0.5 + this.#host.nextRandom() / 2), () => {
      this.#retry = undefined
      this.connect()
    })
  }
}

/** One connection of an {@link Outgoing} link, from connect to close. Once abandoned, it ignores incoming frames. */
class Attempt implements FrameHandler {
  readonly #queue: SendQueue
  readonly #link: Outgoing
  readonly #host: OutgoingHost
  readonly #connection: FrameConnection
  readonly #deadline: TimerId
  readonly #reader = new Reader()
  version = 0
  acceptor: Acceptor = unpairedAcceptor
  incarnation: number | undefined
  isReached = false
  isOpen = false
  openedAt = 0
  #isAbandoned = false
  #absent = false
  #helloSent = false
  /** Whether the link has stopped adding frames. */
  #isDraining = false
  /** The number of probes (repeated hellos) since the peer last responded to one. */
  #unacknowledgedHellos = 0
  /** The checks since the peer last said that it reads from this connection. */
  #silentChecks = 0

  constructor (link: Outgoing, host: OutgoingHost, chunkBytes: number) {
    this.#link = link
    this.#host = host
    this.#queue = new SendQueue(host.pool, host.sendLimits, chunkBytes)
    const msMax = Math.max(openMsMax[link.purpose], host.silentMsMax)
    this.#deadline = host.later(msMax, () => {
      if (!this.isOpen) this.#connection.destroy(`not open after ${msMax} ms`)
    })
    this.#connection = host.connect(link.peer, this)
  }

  add (bytes: number): Chunk | undefined {
    return this.isOpen && !this.#isAbandoned ? this.#queue.add(bytes) : undefined
  }

  flush (): void {
    if (!this.isOpen || this.#isAbandoned) return
    const bytes = this.#queue.flush(this.#connection)
    if (bytes > 0) this.#host.sent(bytes)
  }

  /** Probes the connection with another hello frame, and closes it if too many probes have gone unanswered. */
  check (silentChecksMax: number): void {
    if (this.isOpen && this.#silentChecks++ >= silentChecksMax) {
      return this.#connection.destroy(`the peer has read nothing for ${silentChecksMax} s`)
    }
    this.flush()
    if (this.#queue.unsentFrames > 0) {
      // A probe may be queued behind a large frame, so missing responses prove nothing and are not counted. If the peer
      // reads nothing at all, the transport closes the connection.
      this.#unacknowledgedHellos = 0
      return
    }
    if (this.#unacknowledgedHellos >= unacknowledgedHellosMax) {
      return this.#connection.destroy(`${unacknowledgedHellosMax} hellos got no response`)
    }
    this.#probe()
  }

  /** Asks the peer to confirm that it has read everything. If the queue is full, the next check asks. */
  drain (): void {
    this.#isDraining = true
    this.#probe()
  }

  #probe (): void {
    const hello = helloFrame(this.#host.hello(this.#link.peer, this.#link.purpose), this.#isDraining ? lastProbe : 0)
    const chunk = this.add(hello.length)
    if (chunk === undefined) return
    chunk.bytes.set(hello, chunk.filled - hello.length)
    this.#unacknowledgedHellos++
    this.flush()
  }

  abandon (reason: string): void {
    this.#isAbandoned = true
    this.#host.cancel(this.#deadline)
    this.#connection.destroy(reason)
  }

  reached (): void {
    this.isReached = true
  }

  opened (): void {
    if (!this.#isAbandoned) {
      this.#helloSent = this.#connection.write([helloFrame(this.#host.hello(this.#link.peer, this.#link.purpose))])
    }
  }

  frame (bytes: Uint8Array, start: number, end: number): void {
    if (this.#isAbandoned) return
    try {
      const reader = this.#reader.reset(bytes, start, end)
      const { key, version, correlation } = readHeader(reader)
      if (key === FrameKey.rejected) {
        this.#onRejection(reader)
      } else if (!this.isOpen) {
        this.#onHelloResponse(key, reader)
      } else if (key === FrameKey.welcome) {
        this.#unacknowledgedHellos = this.#silentChecks = 0
        this.incarnation ??= readWelcome(reader).incarnation
        this.#host.confirmed(this.#link)
        if (correlation === lastProbe) this.#link.drained()
      } else {
        if (version !== this.version) throw new ProtocolError(`a frame of version ${version}`)
        this.#host.onResponse(this.#link, key, reader, correlation)
        this.#link.responded(this)
      }
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.#connection.destroy(`malformed frame: ${error.message}`)
    }
  }

  #onRejection (reader: Reader): void {
    const { code, reason } = readRejection(reader)
    this.#absent = code === RejectReason.cluster || code === RejectReason.member || code === RejectReason.unavailable
    this.#connection.destroy(`rejected (${rejectReasonNames[code] ?? code}): ${reason}`)
    if (code === RejectReason.twin) this.#host.rejectedAsDuplicate(reason)
  }

  #onHelloResponse (key: number, reader: Reader): void {
    if (key !== FrameKey.welcome) throw new ProtocolError(`key ${key} instead of a welcome`)
    const { version, member, acceptor, incarnation } = readWelcome(reader)
    const { versionMin, versionMax } = this.#host.hello(this.#link.peer, this.#link.purpose)
    if (member !== this.#link.peer.member || version < versionMin || version > versionMax) {
      throw new ProtocolError(`welcomed by member ${member} in version ${version}`)
    }
    this.version = version
    this.acceptor = acceptor
    this.incarnation = incarnation
    this.isOpen = true
    this.openedAt = this.#host.now
    this.#host.cancel(this.#deadline)
    this.#link.opened(this)
  }

  taken (): void {
    if (!this.#helloSent) {
      this.#helloSent = true
      return
    }
    this.#queue.taken()
    this.flush()
  }

  closed ({ text, refused }: CloseReason): void {
    this.#host.cancel(this.#deadline)
    if (this.#queue.unsentFrames > 0) this.#host.dropped(this.#queue.unsentFrames)
    this.#queue.close()
    this.#link.ended(this, text, refused || this.#absent)
  }
}
