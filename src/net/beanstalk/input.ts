/**
 * Cuts what a client sends into command lines and the bodies of jobs, however it comes.
 *
 * ```
 *  read -> | put 0 0 60 5 | hello | delete 7 | resu
 *            line           body    line       the begin of a line waits for its end, at most 224 bytes
 * ```
 * Lines are handled where they were read. A body is copied once, into memory of its own, because it may have to be sent to another leader
 * after the next read. When no memory is left for one, or its owner does not take a line yet, the input keeps what it has and waits.
 */
import { assert } from '../../base/assert.ts'
import type { FramePool, FrameWaiter } from '../frame-pool.ts'

const lineBytesMax = 224
/** With more than this behind a command that must wait, nothing more is read. Until then it is noticed when the client leaves. */
const keptBytesMax = 64 * 1024
/** The carriage return and line feed behind a line and behind a body. */
const endBytes = 2
/** Less of a body than this is kept outside the pool, so a client that only announces a job holds up no other. */
const stubBytes = 4096

/** A body that has begun holds memory that others wait for. It has a minute; by then and from then on so much of it must have come. */
const bodyGraceMs = 60_000
const bodyBytesPerSecondMin = 16 * 1024

export interface InputOwner {
  /** Whether one more command can have an answer. */
  readonly hasCapacity: boolean
  /** Handles the line `bytes[start..end)`, which is borrowed. @returns false: not now, offer it again after {@link Input.resume} */
  takeLine(bytes: Uint8Array, start: number, end: number): boolean
  /** Gets the beginning of a line that is too long, before the rest is skipped. */
  checkLine(bytes: Uint8Array, start: number, end: number): void
  takeLongLine(): void
  /** The body that was asked for has come. `memory`, which is the owner's from now on, goes back to the pool. */
  takeBody(memory: Uint8Array, size: number, isEnded: boolean): void
  /** All that was to be read over has come. */
  takeSkipped(): void
  /** Everything has been handled that had come: read on. */
  resume(): void
  /** There is no memory for what must be kept. Nothing follows. */
  starved(): void
}

/** What the clients of a thread have sent that must wait, bodies apart. */
export class Backlog {
  readonly #bytesMax: number
  #bytes = 0

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** @returns false: there is no room for so much more */
  add (bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax) return false
    this.#bytes += bytes
    return true
  }

  remove (bytes: number): void {
    this.#bytes -= bytes
  }
}

export class Input implements FrameWaiter {
  readonly #pool: FramePool
  readonly #backlog: Backlog
  readonly #owner: InputOwner
  /** The begin of a line. */
  #line: Uint8Array | undefined
  #lineEnd = 0
  /** The line is too long: it is read over. */
  #isLong = false
  #wasReturn = false
  /** Of the body that comes, its end included; 0: none does. */
  #bodyBytes = 0
  #body: Uint8Array | undefined
  /** The beginning of a body that has no memory of the pool yet. */
  #stub: Uint8Array | undefined
  #bodyEnd = 0
  #bodyMs = -1
  #skipBytes = 0
  /** `#kept[#keptStart..#keptEnd)` has come and not been handled. */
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

  /** Nothing may be read meanwhile. */
  get waits (): boolean {
    return this.#waitsForMemory || this.#keptEnd - this.#keptStart >= keptBytesMax
  }

  /** Something has come that is not handled. */
  get isBehind (): boolean {
    return this.#kept !== undefined || this.#waitsForMemory
  }

  /** From a line on: `bytes` of a body and its end follow, which {@link InputOwner.takeBody} gets. */
  expectBody (bytes: number): void {
    this.#bodyBytes = bytes + endBytes
    this.#bodyEnd = 0
    this.#bodyMs = -1
  }

  /** From a line on: the body that follows is not wanted. */
  skipBody (bytes: number): void {
    this.#skipBytes = bytes + endBytes
  }

  take (chunk: Uint8Array): void {
    if (this.#isClosed) return
    assert(!this.waits, 'a client was read that must wait')
    const end = this.#kept === undefined ? this.#consume(chunk, 0, chunk.length) : 0
    if (end < chunk.length && !this.#isClosed) this.#keep(chunk, end)
  }

  /** The owner has room again, or takes lines that it did not take. */
  resume (): void {
    if (this.#isConsuming || this.#waitsForMemory || this.#isClosed) return
    const kept = this.#kept
    if (kept !== undefined) {
      const next = this.#consume(kept, this.#keptStart, this.#keptEnd)
      if (this.#isClosed) return
      this.#dropKept(next)
    }
    if (!this.waits) this.#owner.resume()
  }

  /** Whether the body that has begun comes so slowly that its client may only want to hold memory. @param elapsedMs  since the last call */
  isBodyLate (elapsedMs: number): boolean {
    if (this.#bodyBytes === 0 || this.waits) return false
    this.#bodyMs = this.#bodyMs === -1 ? 0 : this.#bodyMs + elapsedMs
    return this.#bodyEnd < (this.#bodyMs - bodyGraceMs) / 1000 * bodyBytesPerSecondMin
  }

  /** Gives all memory up: nothing more comes. */
  close (): void {
    this.#isClosed = true
    this.#pool.leave(this)
    if (this.#body !== undefined) this.#pool.release(this.#body)
    this.#body = undefined
    this.#dropKept(this.#keptEnd)
  }

  memoryFree (): void {
    this.#waitsForMemory = false
    this.#claim()
    this.resume()
  }

  #claim (): void {
    this.#body = this.#pool.acquire(this.#bodyBytes)
    if (this.#body === undefined) {
      this.#waitsForMemory = true
      if (!this.#pool.wait(this, this.#bodyBytes, 0)) this.#owner.starved()
    } else if (this.#stub !== undefined) {
      this.#body.set(this.#stub.subarray(0, this.#bodyEnd))
      this.#stub = undefined
    }
  }

  /** Keeps `chunk` from `start` on: the copy that a client costs who sends more before its answers have come. */
  #keep (chunk: Uint8Array, start: number): void {
    const size = chunk.length - start
    if (!this.#backlog.add(size)) {
      this.#owner.starved()
      return
    }
    const before = this.#keptEnd - this.#keptStart
    if (this.#kept === undefined || this.#keptEnd + size > this.#kept.length) {
      const kept = new Uint8Array(Math.max(before + size, 2 * before))
      if (this.#kept !== undefined) kept.set(this.#kept.subarray(this.#keptStart, this.#keptEnd))
      this.#kept = kept
      this.#keptStart = 0
    }
    this.#kept.set(chunk.subarray(start), this.#keptStart + before)
    this.#keptEnd = this.#keptStart + before + size
  }

  /** What was kept has been handled up to `next`. */
  #dropKept (next: number): void {
    this.#backlog.remove(next - this.#keptStart)
    this.#keptStart = next
    if (next < this.#keptEnd) return
    this.#kept = undefined
    this.#keptStart = this.#keptEnd = 0
  }

  /** Handles what is in `bytes[at..end)`. @returns where it must wait, or `end` */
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

  /** A line goes on that began in an earlier read. */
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
    if (this.#body === undefined && this.#bodyEnd + next - at >= Math.min(this.#bodyBytes, stubBytes)) this.#claim()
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

/** Returns where the line ends that begins in `bytes[start..end)`, or -1. */
function endOfLine (bytes: Uint8Array, start: number, end: number): number {
  for (let i = start + 1; i < end; i++) if (bytes[i] === 10 && bytes[i - 1] === 13) return i - 1
  return -1
}
