/**
 * A broker's samples over time. Each series has two rings of 32-bit floats, in which NaN means that there is no sample.
 *
 * ```
 *  | 360 fine values, one for each interval | 288 coarse values, one for 30 intervals |
 * ```
 * A value's place follows from the wall clock: slot = time / interval. The samples of different brokers therefore line
 * up, and the time in which a broker was down stays a gap.
 */
import { scopeOf, seriesKinds, type SeriesName, seriesNames, type SeriesScope } from '../../protocol/domain/series.ts'
import type { Sample } from './sample.ts'

const tiers = {
  hour: { start: 0, length: 360, intervals: 1 },
  day: { start: 360, length: 288, intervals: 30 }
} as const
type Tier = (typeof tiers)[keyof typeof tiers]
export const valuesPerSeries = tiers.hour.length + tiers.day.length

/** The share of the limit on time series that each kind gets, so that topics cannot crowd out groups and tubes. */
const shares: Readonly<Record<SeriesScope, number>> = {
  broker: Infinity,
  thread: Infinity,
  topic: 0.6,
  group: 0.25,
  tube: 0.15
}

export interface StoredSeries {
  readonly name: SeriesName
  readonly key: string
  readonly values: Float32Array
  /** The last time slot (wall-clock time / sampling interval) in which the series had a value above 0. */
  activeSlot: number
}

interface Series extends StoredSeries {
  /** The last time slot (wall-clock time / sampling interval) in which the series had any value. */
  seenSlot: number
  /** The number of samples merged so far into the newest low-resolution value, to compute its running average. */
  count: number
}

export interface SeriesValues {
  readonly name: SeriesName
  readonly key: string
  readonly values: Float32Array
}

export class History {
  readonly intervalMs: number
  /** The number of time series in the last sample that were not stored, because the limit on series was reached. */
  omitted = 0
  readonly #seriesMax: number
  readonly #byName = new Map(seriesNames.map(name => [name, new Map<string, Series>()]))
  readonly #counts = new Map<SeriesScope, number>()
  #slot = 0

  /** @param seriesMax the maximum number of time series for topics, consumer groups and tubes together */
  constructor (intervalMs: number, seriesMax: number) {
    this.intervalMs = intervalMs
    this.#seriesMax = seriesMax
  }

  /** The time slot (wall-clock time / sampling interval) of the newest sample. */
  get slot (): number {
    return this.#slot
  }

  *all (): Generator<Series> {
    for (const byKey of this.#byName.values()) yield* byKey.values()
  }

  /** Fills an empty history from its file. */
  restore (slot: number, stored: readonly StoredSeries[]): void {
    this.#slot = slot
    for (const { name, key, values, activeSlot } of stored) {
      if (!this.#hasRoom(scopeOf(name))) continue
      const series = Object.assign(this.#add(name, key), { activeSlot })
      series.values.set(values)
      series.count = Number.isNaN(values[placeOf(tiers.day, slot)]) ? 0 : 1
    }
  }

  record (slot: number, sample: Sample): void {
    this.#moveTo(slot)
    const fresh: Array<readonly [SeriesName, string, number]> = []
    for (const [name, byKey] of this.#byName) {
      const isAlwaysKept = shares[scopeOf(name)] === Infinity
      for (const [key, value] of sample.signals.get(name) ?? []) {
        if (!Number.isFinite(value)) continue
        const series = byKey.get(key)
        if (series !== undefined) this.#write(series, value)
        else if (value > 0 || isAlwaysKept) fresh.push([name, key, value])
      }
    }
    this.#admit(fresh)
  }

  /** Returns the named series, oldest value first. `key` selects one topic, group or tube, and null selects all. */
  read (range: keyof typeof tiers, names: readonly SeriesName[], key: string | null) {
    const tier = tiers[range]
    const oldest = placeOf(tier, this.#slot) + 1
    const series = names.flatMap(name => {
      const selected = selectKey(this.#byName.get(name)!, name, key)
      return selected.map(([key, { values: ring }]): SeriesValues => {
        const values = new Float32Array(tier.length)
        const end = tier.start + tier.length
        values.set(ring.subarray(oldest, end))
        values.set(ring.subarray(tier.start, oldest), end - oldest)
        return { name, key, values }
      })
    })
    const stepMs = tier.intervals * this.intervalMs
    return { lastMs: Math.floor(this.#slot / tier.intervals) * stepMs, stepMs, series }
  }

  /**
   * Moves to a new time slot and clears the outdated slots in between, also if the clock was set back. A jump by more
   * than the coarse ring spans, which is a day by default, therefore empties the history.
   */
  #moveTo (slot: number): void {
    const [low, high] = [Math.min(slot, this.#slot), Math.max(slot, this.#slot)]
    for (const tier of Object.values(tiers)) {
      const steps = Math.floor(high / tier.intervals) - Math.floor(low / tier.intervals)
      if (steps === 0) continue
      const first = placeOf(tier, low + tier.intervals)
      const end = tier.start + tier.length
      const last = first + Math.min(steps, tier.length)
      for (const series of this.all()) {
        series.values.fill(NaN, first, Math.min(last, end))
        if (last > end) series.values.fill(NaN, tier.start, last - tier.length)
        if (tier === tiers.day) series.count = 0
      }
    }
    this.#slot = slot
    for (const series of this.all()) {
      series.activeSlot = Math.min(series.activeSlot, slot)
      const isEmpty = slot - series.activeSlot > tiers.day.length * tiers.day.intervals
      if (isEmpty && shares[scopeOf(series.name)] !== Infinity) this.#remove(series)
    }
  }

  #write (series: Series, value: number): void {
    const { values, name } = series
    const coarse = placeOf(tiers.day, this.#slot)
    const before = series.count++ === 0 ? value : values[coarse]!
    values[placeOf(tiers.hour, this.#slot)] = value
    values[coarse] = seriesKinds[name].merge === 'max' && seriesKinds[name].unit !== 'count/s'
      ? Math.max(before, value)
      : before + (value - before) / series.count
    series.seenSlot = this.#slot
    if (value > 0) series.activeSlot = this.#slot
  }

  /**
   * Starts recording new series. If the limit on series is reached, a new series replaces one whose topic, group or
   * tube is gone or has been idle for an hour. If there is none to replace, the new series is left out.
   */
  #admit (fresh: ReadonlyArray<readonly [SeriesName, string, number]>): void {
    this.omitted = 0
    const slot = this.#slot
    let spare: Map<SeriesScope, Series[]> | undefined
    for (const [name, key, value] of fresh) {
      const scope = scopeOf(name)
      if (!this.#hasRoom(scope)) {
        spare ??= Map.groupBy(
          this.all().filter(({ seenSlot, activeSlot }) =>
            Math.abs(slot - seenSlot) > tiers.day.intervals || slot - activeSlot > tiers.hour.length
          ).toArray().sort((a, b) => b.activeSlot - a.activeSlot),
          series => scopeOf(series.name)
        )
        const replaced = spare.get(scope)?.pop()
        if (replaced === undefined) {
          this.omitted++
          continue
        }
        this.#remove(replaced)
      }
      this.#write(this.#add(name, key), value)
    }
  }

  #hasRoom (scope: SeriesScope): boolean {
    return shares[scope] === Infinity || (this.#counts.get(scope) ?? 0) + 1 <= shares[scope] * this.#seriesMax
  }

  #add (name: SeriesName, key: string): Series {
    const values = new Float32Array(valuesPerSeries).fill(NaN)
    const series = { name, key, values, activeSlot: this.#slot, seenSlot: this.#slot, count: 0 }
    this.#byName.get(name)!.set(key, series)
    this.#count(name, 1)
    return series
  }

  #remove ({ name, key }: Series): void {
    this.#byName.get(name)!.delete(key)
    this.#count(name, -1)
  }

  #count (name: SeriesName, change: number): void {
    this.#counts.set(scopeOf(name), (this.#counts.get(scopeOf(name)) ?? 0) + change)
  }
}

const placeOf = ({ start, length, intervals }: Tier, slot: number): number =>
  start + Math.floor(slot / intervals) % length

/** Picks one topic, group or tube by name. Returns all if `key` is null or the series is per broker or thread. */
export function selectKey<T> (
  byKey: ReadonlyMap<string, T>,
  name: SeriesName,
  key: string | null
): Array<readonly [string, T]> {
  if (key === null || shares[scopeOf(name)] === Infinity) return [...byKey]
  return byKey.has(key) ? [[key, byKey.get(key)!]] : []
}
