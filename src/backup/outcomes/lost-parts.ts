/**
 * Names the committed transactions that may lie wholly in the lost offsets of one partition. No marker lists its
 * transaction's partitions, so the candidates are those that other partitions have committed meanwhile.
 *
 * They include the commits whose numbers the markers around a hole skip, although some may never have written to that
 * partition.
 */
import type { Range } from '../../storage/objects/batches.ts'
import type { Loss } from '../../backup/losses.ts'
import type { Marker } from '../../protocol/record/transaction-marker.ts'
import type { DamagedLog } from './damaged-log.ts'

/** These bound the list, and clocks can be wrong, so a general warning follows the named transactions. */
const producersMax = 100
const partitionsMax = 8
/** The markers of one transaction get their times from different leaders, and may wait for an election. */
const skewMsMax = 60_000

/** A marker, and the offsets from its transaction's first batch in that log. */
export interface Ending extends Marker, Range {
  readonly timeMs: number
}

export class LostParts {
  readonly #log: DamagedLog
  /** Each producer's last marker, and the numbers that its markers skip across lost offsets. */
  readonly #producers = new Map<number, { readonly last: Ending, readonly skipped: Range[] }>()
  /** The times of the markers before the first lost offset and after the last. */
  #fromMs = -Infinity
  #toMs = Infinity
  readonly #found = new Map<number, Map<DamagedLog, Range>>()

  constructor (log: DamagedLog) {
    this.#log = log
  }

  /** Takes the partition's own markers, in order. */
  addOwn (last: Ending): void {
    const log = this.#log
    const { producerId, number, end, timeMs } = last
    const { last: previous, skipped = [] } = this.#producers.get(producerId) ?? {}
    if (log.hasLost(previous?.end ?? 0, end)) skipped.push({ start: previous ? previous.number + 1 : 0, end: number })
    this.#producers.set(producerId, { last, skipped })
    if (!log.hasLost(0, end)) this.#fromMs = timeMs
    else if (!log.hasLost(end, Infinity)) this.#toMs = Math.min(this.#toMs, timeMs)
  }

  /** Takes the markers of any partition, in order. */
  addOther (log: DamagedLog, ending: Ending): void {
    if (!ending.isCommit || !this.#mayHaveLost(ending)) return
    const places = this.#found.get(ending.producerId) ?? new Map<DamagedLog, Range>()
    if (this.#found.size < producersMax) this.#found.set(ending.producerId, places)
    const { start } = places.get(log) ?? ending
    if (places.has(log) || places.size < partitionsMax) places.set(log, { start, end: ending.end })
  }

  /** Times count only where the producer has no marker on one side of the loss. */
  #mayHaveLost ({ producerId, number, timeMs }: Ending): boolean {
    const own = this.#producers.get(producerId)
    const isTimely = this.#fromMs - skewMsMax <= timeMs && timeMs <= this.#toMs + skewMsMax
    if (own === undefined || number > own.last.number) {
      return isTimely && this.#log.hasLost(own?.last.end ?? 0, Infinity)
    }
    return own.skipped.some(({ start, end }) => start <= number && number < end && (start > 0 || isTimely))
  }

  list (nameOf: (producerId: number) => string): Loss[] {
    const named = Array.from(this.#found, ([producerId, places]) => {
      const parts = Array.from(
        places,
        ([{ copy }, { start, end }]) => `${copy.topic} partition ${copy.partition} (offsets ${start} to ${end - 1})`
      )
      return `possibly parts of the transactions that ${nameOf(producerId)} has committed in ${parts.join(', ')}`
    })
    const others = 'any parts of transactions at the damaged offsets, although their other parts stay committed'
    return [...named, others].map(text => this.#log.loss({ kind: 'parts', text }))
  }
}
