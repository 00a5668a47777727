/**
 * Sets a group's archived records aside while their download does not end, so that they hold up no local ones. Nothing
 * of this is saved, and the records keep their states and their places among those of their keys.
 */
import { assert } from '../../../base/assert.ts'
import type { ChunkReader } from './chunk-reader.ts'
import { shareLimits } from './limits.ts'
import type { ShareIo } from './io.ts'
import type { Window } from './window.ts'

/** How long local records wait for a download. */
export const downloadWaitMs = 2000

export class ArchiveWait {
  readonly #window: Window
  readonly #reader: ChunkReader
  readonly #isOrdered: boolean
  readonly #io: ShareIo
  /** The offset whose download ends the wait. */
  #offset = 0

  constructor (window: Window, reader: ChunkReader, isOrdered: boolean, io: ShareIo) {
    this.#window = window
    this.#reader = reader
    this.#isOrdered = isOrdered
    this.#io = io
  }

  advance (now: number): void {
    const window = this.#window
    const { awaited } = this.#reader
    if (window.withheldEnd > 0 && this.#isOver()) return this.#withhold(0)
    if (awaited === undefined || now - awaited.since < downloadWaitMs) return
    const localStart = this.#io.replica.log.visibleStart
    // With order, any local record could have the key of an archived one that this leader has yet to read.
    if (awaited.offset >= localStart || (this.#isOrdered ? window.scanOffset : window.end) < localStart) return
    this.#offset = awaited.offset
    this.#withhold(localStart)
  }

  checkInvariants (): void {
    const { withheldEnd, scanOffset, end } = this.#window
    assert(this.#reader.withheldEnd === withheldEnd, 'the window and the reader withhold the same records')
    assert(withheldEnd <= (this.#isOrdered ? scanOffset : end), 'the scan needs no withheld record')
  }

  /** Asking for a plan also repeats the download. */
  #isOver (): boolean {
    const { visible } = this.#io
    const read = { offset: this.#offset, bytesMax: shareLimits.rereadBytes, committedOnly: false }
    return read.offset < Math.max(visible.logStart, this.#window.start) ||
      visible.plan(read, this.#reader.readableEnd()) !== undefined
  }

  #withhold (end: number): void {
    this.#window.withhold(end)
    this.#reader.withhold(end)
  }
}
