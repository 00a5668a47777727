/**
 * The two rings between this thread and another, and the overflow queue of the outgoing ring.
 *
 * A frame's tag holds its codec and recipient: `code << 24 | actor id`. A payload that fits neither into a quarter of
 * the ring nor into the extra shared memory (spill area) is sent in fragments, which the receiver reassembles. While
 * the outgoing ring is full, frames wait in a bounded queue. The thread never blocks on the peer, and keeps draining
 * the incoming ring.
 */
import { assert } from '../../base/assert.ts'
import type { Message } from '../../base/effect.ts'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import type { Codecs } from '../codec.ts'
import { ringDoorbell } from './doorbell.ts'
import { Mailbox } from '../mailbox.ts'
import { memoryOf, RingReader, RingWriter, type Memory } from './ring.ts'
import type { SpillArea } from './spill-area.ts'
import { mailWord } from './thread-words.ts'

/** The shared memory that the supervisor gives a thread for each of its peers. */
export interface LinkEnds {
  readonly thread: ThreadIndex
  readonly outgoing: SharedArrayBuffer
  readonly incoming: SharedArrayBuffer
  /** The peer thread's shared flags, through which this thread announces new frames and wakes the peer. */
  readonly peer: SharedArrayBuffer
  /** Each thread's extra shared memory for payloads that do not fit into its rings. Large rings need none. */
  readonly outgoingSpill?: SharedArrayBuffer | undefined
  readonly incomingSpill?: SharedArrayBuffer | undefined
}

export interface LinkLimits {
  /** The size of the largest message that may cross threads, which also bounds the reassembly buffer. */
  readonly messageBytesMax: number
  /** Requests and one-way messages are rejected while more than this many bytes wait for space in the outgoing ring. */
  readonly waitingBytesMax: number
}

/** The maximum number of frames per call of {@link Link.receive}, and so per peer and turn of the event loop. */
const framesPerTurnMax = 4096
/** The same in time, because one frame can hold thousands of jobs, and the sender keeps refilling the ring. */
export const receiveMsMax = 100
/** The clock is read after each large frame, and now and then between small ones. */
const [timedBytesMin, framesPerTiming] = [16 * 1024, 32]
/** After writing or reading this many bytes, a thread publishes its ring position, even if more frames follow. */
const stepBytesMax = 256 * 1024
const waitingFramesMax = 1 << 17
const firstPieceCode = 120
const pieceCode = 121
const firstPieceHeaderBytes = 8
const actorIdBits = 24

/** A frame that waits for free space in the ring. Its bytes are a copy. */
interface WaitingFrame {
  readonly tag: number
  readonly bytes: Uint8Array
  /** The number of bytes already sent, if the frame is so large that it is sent in fragments. */
  sent: number
}

export class Link {
  readonly thread: ThreadIndex
  readonly #codecs: Codecs
  readonly #limits: LinkLimits
  readonly #writer: RingWriter
  readonly #reader: RingReader
  readonly #peer: Int32Array
  readonly #spill: SpillArea | undefined
  readonly #pieceBytesMax: number
  /** The largest payload that can be sent to the peer without being split into fragments. */
  readonly #wholeBytesMax: number
  readonly #stepBytes: number
  readonly #onSending: (link: Link) => void
  readonly #waiting = new Mailbox<WaitingFrame>(waitingFramesMax)
  framesSent = 0
  /** The number of frames that had to wait for free space. */
  framesWaited = 0
  /** The number of times that the peer had to be woken. */
  doorbellRings = 0
  #waitingBytes = 0
  /** True from a send until all frames are in the ring and {@link settle} has woken the peer to read them. */
  #sending = false
  /** Whether frames were published for which the peer has not been woken yet. */
  #needsWakeUp = false
  #assembly: Memory | undefined
  #assemblyTag = 0
  #assemblyBytes = 0
  #assembledBytes = 0
  /** How many frames had been queued at some earlier time. */
  readonly #mark = { frames: 0, atMs: 0 }

  /**
   * @param onSending  called when an idle link gets frames to send; the owner must then call {@link publish} and
   *   {@link settle} until the latter returns true
   */
  constructor (
    ends: LinkEnds,
    codecs: Codecs,
    limits: LinkLimits,
    onSending: (link: Link) => void = () => {},
    spill?: SpillArea
  ) {
    this.#onSending = onSending
    this.thread = ends.thread
    this.#codecs = codecs
    this.#limits = limits
    this.#spill = spill
    this.#writer = new RingWriter(ends.outgoing, spill)
    this.#reader = new RingReader(ends.incoming, ends.incomingSpill)
    this.#peer = new Int32Array(ends.peer)
    this.#pieceBytesMax = this.#writer.capacity / 4
    this.#wholeBytesMax = Math.max(this.#pieceBytesMax, spill?.payloadBytesMax ?? 0)
    this.#stepBytes = Math.min(this.#wholeBytesMax, stepBytesMax)
  }

  /** Frees the messages that the other thread has not read. Call it only after that thread has exited. */
  discard (): void {
    this.#spill?.forget(this.#writer)
  }

  /** The size of the frames that wait for free space in the outgoing ring. */
  get waitingBytes (): number {
    return this.#waitingBytes
  }

  /** Returns for how long a queued frame has waited at least, as far as earlier calls have shown. */
  lagMs (nowMs: number): number {
    const mark = this.#mark
    if (this.framesWaited - this.#waiting.count >= mark.frames) [mark.frames, mark.atMs] = [this.framesWaited, nowMs]
    return nowMs - mark.atMs
  }

  /**
   * Writes a message into the outgoing ring, or queues it behind the frames that are already waiting.
   * @param reserved  true to ignore `waitingBytesMax`, for system messages and for replies, whose capacity was reserved
   *   when their request was admitted
   * @returns false if the message was rejected because the queue is full, or because it is too large to cross threads
   */
  send (to: ActorId, message: Message, reserved: boolean): boolean {
    const codec = this.#codecs.of(message.kind)
    if (codec !== undefined && this.#waiting.count === 0) {
      const length = codec.size(message)
      if (length <= this.#wholeBytesMax) {
        const offset = this.#writer.reserve(length)
        if (offset >= 0) {
          codec.write(message, this.#writer.memory, offset)
          this.#commit((codec.code << actorIdBits) | to)
          return true
        }
      }
    }
    if (!reserved && this.#waitingBytes > this.#limits.waitingBytesMax) return false
    return this.sendEncoded(to, codec?.code ?? 0, this.#codecs.encode(message))
  }

  /**
   * Like {@link send}, for a message already encoded by {@link Codecs.encode}. If the link accepts `bytes`, it keeps
   * them until they are sent, and then returns them to the buffer pool.
   */
  sendEncoded (to: ActorId, code: number, bytes: Uint8Array): boolean {
    if (bytes.length > this.#limits.messageBytesMax) return false
    const frame = { tag: (code << actorIdBits) | to, bytes, sent: 0 }
    if (this.#waiting.count === 0 && this.#write(frame)) {
      this.#codecs.release(bytes)
      return true
    }
    if (!this.#waiting.push(frame)) return false
    this.#beginSending()
    this.framesWaited++
    this.#waitingBytes += bytes.length
    return true
  }

  /**
   * Writes as many waiting frames as fit, and makes all written frames visible to the peer.
   * @returns whether the peer has frames for which it has not been woken
   */
  publish (): boolean {
    for (let frame; (frame = this.#waiting.peek()) !== undefined && this.#write(frame);) {
      this.#waiting.shift()
      this.#waitingBytes -= frame.bytes.length
      this.#codecs.release(frame.bytes)
    }
    this.#publishWritten()
    return this.#needsWakeUp
  }

  /**
   * Wakes the other thread if it is asleep, so that it reads the new frames. Call it after {@link publish}.
   * @returns false while frames wait for free space
   */
  settle (): boolean {
    this.#ring()
    this.#sending = this.#waiting.count > 0
    return !this.#sending
  }

  /**
   * Delivers the incoming messages, at most a few thousand. Their bytes are valid only inside `deliver`.
   * @returns the number of frames read
   */
  receive (deliver: (to: ActorId, message: Message) => void, readClock?: () => number): number {
    const reader = this.#reader
    let frames = 0
    let sinceMs: number | undefined
    while (frames < framesPerTurnMax && reader.next()) {
      frames++
      const code = reader.tag >>> actorIdBits
      if (code < firstPieceCode) {
        deliver(
          (reader.tag & 0xffffff) as ActorId,
          this.#codecs.decode(code, reader.memory, reader.offset, reader.length)
        )
      } else {
        this.#assemble(code, deliver)
      }
      if (reader.unreleasedBytes >= this.#stepBytes) this.#release()
      if (readClock === undefined || (reader.length < timedBytesMin && frames % framesPerTiming !== 0)) continue
      const nowMs = readClock()
      if (nowMs - (sinceMs ??= nowMs) >= receiveMsMax) break
    }
    this.#release()
    return frames
  }

  get hasIncoming (): boolean {
    return this.#reader.hasNext()
  }

  /**
   * Returns whether the next queued frame now fits into the outgoing ring. If not, the receiving thread will wake this
   * one after freeing space. This thread must set its 'sleeping' flag before the call.
   */
  canGoOn (): boolean {
    const frame = this.#waiting.peek()
    if (frame === undefined) return false
    // Ask the peer to wake this thread when it frees space. The peer tries only once, and only wakes a thread whose
    // 'sleeping' flag is set, so the flag must be set first.
    this.#writer.wantSpace()
    return this.#writer.hasCapacity(this.#nextPieceBytes(frame))
  }

  #commit (tag: number): void {
    this.#writer.commit(tag)
    this.framesSent++
    this.#beginSending()
    if (this.#writer.unpublishedBytes < this.#stepBytes) return
    // Make a large backlog visible to the other thread now, so that it can start reading before the ring fills up.
    this.#publishWritten()
    this.#ring()
  }

  #beginSending (): void {
    if (this.#sending) return
    this.#sending = true
    this.#onSending(this)
  }

  /**
   * Publishes the frames and then sets the peer's mail flag, which tells it to poll its rings. In the opposite order,
   * the peer could clear the flag before the frames are visible, and miss them.
   */
  #publishWritten (): void {
    if (!this.#writer.publish()) return
    Atomics.store(this.#peer, mailWord, 1)
    this.#needsWakeUp = true
  }

  #ring (): void {
    if (this.#needsWakeUp && ringDoorbell(this.#peer)) this.doorbellRings++
    this.#needsWakeUp = false
  }

  #release (): void {
    if (this.#reader.release()) ringDoorbell(this.#peer)
  }

  /** Returns how many bytes the next write of a queued frame needs in the ring: all of it, or one fragment. */
  #nextPieceBytes (frame: WaitingFrame): number {
    if (frame.bytes.length <= this.#pieceBytesMax) return frame.bytes.length
    if (frame.sent === 0) return this.#pieceBytesMax
    return Math.min(frame.bytes.length - frame.sent, this.#pieceBytesMax)
  }

  /** Writes a frame into the ring, whole or in fragments. Returns false if any of it must wait for free space. */
  #write (frame: WaitingFrame): boolean {
    const { bytes, tag } = frame
    const writer = this.#writer
    const wholeOffset = frame.sent === 0 && bytes.length <= this.#wholeBytesMax ? writer.reserve(bytes.length) : -1
    if (wholeOffset >= 0) {
      writer.memory.bytes.set(bytes, wholeOffset)
      this.#commit(tag)
      return true
    }
    if (bytes.length <= this.#pieceBytesMax) return false
    // Send the frame in fragments that fit into the ring itself. This works even if a hung thread ties up the shared
    // memory for large payloads.
    do {
      const pieceBytes = this.#nextPieceBytes(frame)
      let offset = writer.reserve(pieceBytes)
      if (offset < 0) return false
      let remaining = pieceBytes
      if (frame.sent === 0) {
        writer.memory.view.setInt32(offset, bytes.length, true)
        writer.memory.view.setInt32(offset + 4, tag, true)
        offset += firstPieceHeaderBytes
        remaining -= firstPieceHeaderBytes
      }
      writer.memory.bytes.set(bytes.subarray(frame.sent, frame.sent + remaining), offset)
      this.#commit((frame.sent === 0 ? firstPieceCode : pieceCode) << actorIdBits)
      frame.sent += remaining
    } while (frame.sent < bytes.length)
    return true
  }

  /** Copies one fragment of a large message into the reassembly buffer, and delivers the message once complete. */
  #assemble (code: number, deliver: (to: ActorId, message: Message) => void): void {
    const { memory } = this.#reader
    let { offset, length } = this.#reader
    if (code === firstPieceCode) {
      this.#assemblyBytes = memory.view.getInt32(offset, true)
      this.#assemblyTag = memory.view.getInt32(offset + 4, true)
      this.#assembledBytes = 0
      assert(this.#assemblyBytes <= this.#limits.messageBytesMax, 'announced message is too large')
      this.#assembly = memoryOf(new ArrayBuffer(this.#assemblyBytes))
      offset += firstPieceHeaderBytes
      length -= firstPieceHeaderBytes
    }
    const assembly = this.#assembly
    assert(assembly !== undefined && this.#assembledBytes + length <= this.#assemblyBytes, 'piece without its message')
    // This copy is deliberate: a message larger than a quarter of the ring buffer arrives in fragments.
    assembly.bytes.set(memory.bytes.subarray(offset, offset + length), this.#assembledBytes)
    this.#assembledBytes += length
    if (this.#assembledBytes < this.#assemblyBytes) return
    const tag = this.#assemblyTag
    this.#assembly = undefined
    deliver((tag & 0xffffff) as ActorId, this.#codecs.decodeOwn(tag >>> actorIdBits, assembly))
  }
}
