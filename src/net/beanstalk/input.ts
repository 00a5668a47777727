/**
 * Splits a client's byte stream into command lines and job bodies, wherever the reads happen to end.
 *
 * ```
 *  read -> | put 0 0 60 5 | hello | delete 7 | resu
 *            line           body    line       a partial line, at most 224 bytes, waits for its end
 * ```
 * Lines are handled in the read buffer. A body is copied once, into a buffer of its own, because it may have to be
 * resent to another leader after the next read. If there is no memory for a body, or the owner cannot accept a line
 * yet, the input keeps the unhandled bytes and waits.
 */
import type { Backlog } from '../backlog.ts'
import type { FramePool, Upload } from '../frame-pool.ts'

const lineBytesMax = 224
/**
 * Reading stops when this many bytes are buffered behind a command that must wait. Below the limit, reading continues
 * so that a disconnect is noticed.
 */
const keptBytesMax = 64 * 1024
/** The length of the CRLF that ends a line or a body. */
const endBytes = 2
/**
 * A partial body takes no pool memory until this many bytes of it have arrived, so a client that only announces a job
 * cannot block others.
 */
const stubBytes = 4096

/**
 * A partial body holds memory that other clients may be waiting for. After a grace period of a minute, the body must
 * have arrived at the minimum average rate, counted from the end of that period.
 */
const bodyGraceMs = 60_000
const bodyBytesPerSecondMin = 16 * 1024

export interface InputOwner {
  /** Whether the owner can accept one more command. */
  readonly hasCapacity: boolean
  /**
   * Handles the command line `bytes[start..end)`. The bytes are valid only during the call.
   * @returns false if the line must be offered again after {@link Input.resume}
   */
  takeLine(bytes: Uint8Array, start: number, end: number): boolean
  /** Receives the start of a line that is too long, before the rest is skipped. */
  checkLine(bytes: Uint8Array, start: number, end: number): void
  takeLongLine(): void
  /** Receives the expected body. The owner must return `memory` to the pool. */
  takeBody(memory: Uint8Array, size: number, isEnded: boolean): void
  /** Called when the whole body of a {@link Input.skipBody} has been discarded. */
  takeSkipped(): void
  /** Called after buffered bytes were handled, so that reading resumes or pauses as {@link Input.waits} now says. */
  resume(): void
  /** Called when there is no memory for bytes that must be kept. No further calls follow. */
  starved(reason?: string): void
}

export class Input implements Upload {
  readonly #pool: FramePool
  readonly #backlog: Backlog
  readonly #owner: InputOwner
  /** The bytes received so far of a command line whose end has not arrived yet. */
  #line: Uint8Array | undefined
  #lineEnd = 0
  /** Whether the current line is too long and is being skipped. */
  #isLong = false
  #wasReturn = false
  /** The size of the expected body, including its CRLF; 0 if no body is expected. */
  #bodyBytes = 0
  #body: Uint8Array | undefined
  /** A small temporary buffer for the first bytes of a job body, until the body gets a buffer from the pool. */
  #stub: Uint8Array | undefined
  #bodyEnd = 0
  #bodyMs = -1
  #skipBytes = 0
  /** `#kept[#keptStart..#keptEnd)` has been received but not handled. */
  #kept: Uint8Array | undefined
  #keptStart = 0
  #keptEnd = 0
  #waitsForMemory = false
  #isConsuming = false
  #isClosed = false

  constructor (pool: FramePool, backlog: Backlog, owner: InputOwner) {
    this.#pool = pool
    this.#backlog = backlog
    this.#owner = owner
  }

  /** Whether reading from the socket must pause. */
  get waits (): boolean {
    return this.#waitsForMemory || this.#keptEnd - this.#keptStart >= keptBytesMax
  }

  /** Whether some received bytes have not been handled yet. */
  get isBehind (): boolean {
    return this.#kept !== undefined || this.#waitsForMemory
  }

  /** Announces that a job body of `bytes` and a CRLF follow the current line, for {@link InputOwner.takeBody}. */
  expectBody (bytes: number): void {
    this.#bodyBytes = bytes + endBytes
    this.#bodyEnd = 0
    this.#bodyMs = -1
  }

  /** Announces that a job body of `bytes` follows the current line and must be discarded. */
  skipBody (bytes: number): void {
    this.#skipBytes = bytes + endBytes
  }

  /** Handles the bytes of a read, or keeps them if earlier ones wait. */
  take (chunk: Uint8Array): void {
    if (this.#isClosed) return
    const end = this.#kept === undefined ? this.#consume(chunk, 0, chunk.length) : 0
    if (end < chunk.length && !this.#isClosed) this.#keep(chunk, end)
  }

  /** Handles the buffered bytes. The owner calls this when it can accept commands again. */
  resume (): void {
    if (this.#isConsuming || this.#waitsForMemory || this.#isClosed) return
    const kept = this.#kept
    if (kept !== undefined) {
      const next = this.#consume(kept, this.#keptStart, this.#keptEnd)
      if (this.#isClosed) return
      this.#dropKept(next)
    }
    this.#owner.resume()
  }

  /**
   * Whether the current body arrives so slowly that the client may only be trying to hold memory.
   * @param elapsedMs  the time since the last call
   */
  isBodyLate (elapsedMs: number): boolean {
    if (this.#bodyBytes === 0 || this.waits) return false
    this.#bodyMs = this.#bodyMs === -1 ? 0 : this.#bodyMs + elapsedMs
    return this.#bodyEnd < (this.#bodyMs - bodyGraceMs) / 1000 * bodyBytesPerSecondMin
  }

  /** Releases all memory. Later input is ignored. */
  close (): void {
    this.#isClosed = true
    this.#pool.leave(this)
    if (this.#body !== undefined) this.#pool.release(this.#body)
    this.#body = undefined
    this.#dropKept(this.#keptEnd)
  }

  memoryFree (): void {
    this.#waitsForMemory = false
    this.#acquireBody()
    this.resume()
  }

  arrivedIn (buffer: Uint8Array): number | undefined {
    return buffer === this.#body && !this.isBehind ? this.#bodyEnd : undefined
  }

  evict (reason?: string): void {
    this.#owner.starved(reason)
  }

  /** @param isWhole  whether all of the body has arrived, so that it cannot stall */
  #acquireBody (isWhole = false): void {
    this.#body = this.#pool.acquire(this.#bodyBytes, isWhole ? undefined : this)
    if (this.#body === undefined) {
      this.#waitsForMemory = true
      if (!this.#pool.wait(this, this.#bodyBytes, 0)) this.#owner.starved()
    } else if (this.#stub !== undefined) {
      this.#body.set(this.#stub.subarray(0, this.#bodyEnd))
      this.#stub = undefined
    }
  }

  /** Copies `chunk` from `start` on, to handle it later. This happens only if the client pipelines its commands. */
  #keep (chunk: Uint8Array, start: number): void {
    const size = chunk.length - start
    const before = this.#keptEnd - this.#keptStart
    if (!this.#backlog.add(size, before)) {
      this.#owner.starved()
      return
    }
    if (this.#kept === undefined || this.#keptEnd + size > this.#kept.length) {
      const kept = new Uint8Array(Math.max(before + size, 2 * before))
      if (this.#kept !== undefined) kept.set(this.#kept.subarray(this.#keptStart, this.#keptEnd))
      this.#kept = kept
      this.#keptStart = 0
    }
    this.#kept.set(chunk.subarray(start), this.#keptStart + before)
    this.#keptEnd = this.#keptStart + before + size
  }

  /** Drops the buffered bytes before `next`, which have been handled. */
  #dropKept (next: number): void {
    this.#backlog.remove(next - this.#keptStart)
    this.#keptStart = next
    if (next < this.#keptEnd) return
    this.#kept = undefined
    this.#keptStart = this.#keptEnd = 0
  }

  /** Handles `bytes[at..end)`. @returns the position at which the input must wait, or `end` */
  #consume (bytes: Uint8Array, at: number, end: number): number {
    this.#isConsuming = true
    while (at < end && !this.#waitsForMemory && !this.#isClosed && this.#owner.hasCapacity) {
      let next
      if (this.#bodyBytes > 0) next = this.#fill(bytes, at, end)
      else if (this.#skipBytes > 0) next = this.#skip(at, end)
      else if (this.#isLong) next = this.#skipLine(bytes, at, end)
      else next = this.#takeLine(bytes, at, end)
      if (next === at) break
      at = next
    }
    this.#isConsuming = false
    return at
  }

  #takeLine (bytes: Uint8Array, at: number, end: number): number {
    if (this.#lineEnd > 0) return this.#joinLine(bytes, at, end)
    const lineEnd = endOfLine(bytes, at, Math.min(end, at + lineBytesMax))
    if (lineEnd !== -1) return this.#owner.takeLine(bytes, at, lineEnd) ? lineEnd + endBytes : at
    if (end - at >= lineBytesMax) {
      this.#owner.checkLine(bytes, at, at + lineBytesMax)
      this.#isLong = true
      this.#wasReturn = false
      return this.#skipLine(bytes, at, end)
    }
    this.#line = new Uint8Array(lineBytesMax)
    this.#line.set(bytes.subarray(at, end))
    this.#lineEnd = end - at
    return end
  }

  /** Continues a line that began in an earlier read. */
  #joinLine (bytes: Uint8Array, at: number, end: number): number {
    const line = this.#line!
    const begun = this.#lineEnd
    const joined = Math.min(lineBytesMax, begun + end - at)
    line.set(bytes.subarray(at, at + joined - begun), begun)
    const lineEnd = endOfLine(line, begun - 1, joined)
    if (lineEnd === -1 && joined < lineBytesMax) {
      this.#lineEnd = joined
      return end
    }
    if (lineEnd !== -1 && !this.#owner.takeLine(line, 0, lineEnd)) return at
    this.#line = undefined
    this.#lineEnd = 0
    if (lineEnd !== -1) return at + lineEnd + endBytes - begun
    this.#owner.checkLine(line, 0, lineBytesMax)
    this.#isLong = true
    this.#wasReturn = line[begun - 1] === 13
    return this.#skipLine(bytes, at, end)
  }

  #skipLine (bytes: Uint8Array, at: number, end: number): number {
    while (at < end) {
      const byte = bytes[at++]
      if (byte === 10 && this.#wasReturn) {
        this.#isLong = false
        this.#owner.takeLongLine()
        return at
      }
      this.#wasReturn = byte === 13
    }
    return end
  }

  #fill (bytes: Uint8Array, at: number, end: number): number {
    const next = Math.min(end, at + this.#bodyBytes - this.#bodyEnd)
    const arrived = this.#bodyEnd + next - at
    const isWhole = arrived === this.#bodyBytes
    if (this.#body === undefined && (isWhole || arrived >= stubBytes)) this.#acquireBody(isWhole)
    if (this.#waitsForMemory) return at
    const body = this.#body ?? (this.#stub ??= new Uint8Array(Math.min(this.#bodyBytes, stubBytes)))
    body.set(bytes.subarray(at, next), this.#bodyEnd)
    this.#bodyEnd += next - at
    if (this.#bodyEnd === this.#bodyBytes) {
      const size = this.#bodyBytes - endBytes
      this.#bodyBytes = 0
      this.#body = undefined
      this.#owner.takeBody(body, size, body[size] === 13 && body[size + 1] === 10)
    }
    return next
  }

  #skip (at: number, end: number): number {
    const next = Math.min(end, at + this.#skipBytes)
    this.#skipBytes -= next - at
    if (this.#skipBytes === 0) this.#owner.takeSkipped()
    return next
  }
}

/** Returns the position of the first CRLF in `bytes[start..end)`, or -1. */
function endOfLine (bytes: Uint8Array, start: number, end: number): number {
  for (let i = start + 1; i < end; i++) if (bytes[i] === 10 && bytes[i - 1] === 13) return i - 1
  return -1
}
