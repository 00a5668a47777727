/**
 * Notices a reader that does not get past a place in the log's files. `sendfile` sends recent batches without a check,
 * and Kafka's protocol has no way to report a bad one: some clients ask for it again, and Java's falls silent. Either
 * is only a hint, since a slow consumer looks the same, so the broker then checks those bytes itself.
 */
import type { Offset } from '../../../base/ids.ts'
import type { Suspect } from '../../../storage/log/repair/damaged-segments.ts'

export const stallTickMs = 500
/** A reader counts as silent at its second tick, so after half a second at least. */
const silentTicks = 2
const readersMax = 8

interface Reader {
  offset: Offset
  bytes: number
  ticks: number
}

export class StalledReaders {
  /** The latest read of each reader. A read is taken to continue the nearest one before it. */
  readonly #readers: Reader[] = []

  /** Whether {@link tick} must be called again. */
  get isWatching (): boolean {
    return this.#readers.some(({ ticks }) => ticks < silentTicks)
  }

  /**
   * Records a read of the files, and returns whether it repeats an earlier one.
   * @param isFinal  false for a fetch, which is often planned twice in a moment, when it waits for more bytes
   */
  read (offset: Offset, bytes: number, isFinal: boolean): boolean {
    let nearest: Reader | undefined
    for (const reader of this.#readers) {
      if (reader.offset <= offset && reader.offset > (nearest?.offset ?? -1)) nearest = reader
    }
    if (nearest === undefined) {
      if (this.#readers.push({ offset, bytes, ticks: 0 }) > readersMax) this.#readers.shift()
      return false
    }
    const isRepeated = nearest.offset === offset && (isFinal || nearest.ticks > 0)
    nearest.offset = offset
    nearest.bytes = bytes
    nearest.ticks = 0
    return isRepeated
  }

  /** Returns the last reads of those who have fallen silent since the previous tick. */
  tick (): Suspect[] {
    return this.#readers.filter(reader => ++reader.ticks === silentTicks)
  }
}
