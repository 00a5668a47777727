/** Combines the metric histories and the alerts of several brokers. */
import type { Alert } from '../../protocol/domain/alert.ts'
import { type HistoryRange, isSeriesName, seriesKinds, type SeriesName } from '../../protocol/domain/series.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import type { describeHistory } from '../../protocol/apis/describe-history.ts'

/** An alert in the result of `admin.listAlerts`. */
export interface ListedAlert extends Omit<Alert, 'endsAtMs'> {
  /** The time at which the alert was resolved, or null while it fires. */
  readonly endsAtMs: number | null
  /** The id of the silence that covers a firing alert, or null. */
  readonly silencedBy: string | null
}

export interface MergedSeries {
  readonly name: SeriesName
  readonly key: string
  /** The id of the broker that the values come from, or null if the series combines all brokers. */
  readonly broker: number | null
  /** One value for each timestamp in the history's `times`, or null where no broker has a sample. */
  readonly values: Array<number | null>
}

export interface MergedHistory {
  readonly stepMs: number
  readonly times: readonly number[]
  readonly series: readonly MergedSeries[]
}

type Histories = ReadonlyMap<number, Pick<ResponseToRead<typeof describeHistory>, 'lastMs' | 'stepMs' | 'series'>>

/** Merges the brokers' metric histories, given by broker id. All must have the same sampling interval. */
export function mergeHistories (histories: Histories, range: HistoryRange, byBroker: boolean): MergedHistory {
  const all = [...histories.values()]
  const stepMs = all[0]?.stepMs ?? 0
  const newestMs = Math.max(...all.map(({ lastMs }) => lastMs))
  // Leave out the newest sample if some broker has not taken it yet. The incomplete sum would look like a drop.
  const endMs = Math.min(...all.map(({ lastMs }) => lastMs).filter(lastMs => lastMs >= newestMs - stepMs))
  const length = (all.flatMap(({ series }) => series)[0]?.values.length ?? 0) / 4
  const merged = new Map<string, MergedSeries>()
  for (const [id, { lastMs, series }] of histories) {
    const shift = range === 'now' ? 0 : Math.round((lastMs - endMs) / stepMs)
    const broker = byBroker ? id : null
    for (const { name, key, values: bytes } of series) {
      if (!isSeriesName(name)) continue
      const identity = `${name} ${broker} ${key}`
      if (!merged.has(identity)) merged.set(identity, { name, key, broker, values: Array(length).fill(null) })
      const { values } = merged.get(identity)!
      const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
      for (let at = Math.max(0, shift); at < Math.min(length, bytes.length / 4 + shift); at++) {
        const value = view.getFloat32(4 * (at - shift), true)
        if (!Number.isFinite(value)) continue
        const before = values[at] ?? 0
        values[at] = rounded(seriesKinds[name].merge === 'sum' ? before + value : Math.max(before, value))
      }
    }
  }
  const times = Array.from({ length }, (_, at) => endMs - (length - 1 - at) * stepMs)
  return { stepMs, times, series: [...merged.values()] }
}

/** Rounds away the spurious digits that appear because the samples are sent as 32-bit floats. */
const rounded = (value: number): number => value >= 1000 ? Math.round(value) : Number(value.toPrecision(4))

/**
 * Merges reports of one alert that overlap in time. After a controller change, two brokers report the same alert. So do
 * the leaders of a topic's partitions, each with its own fingerprint, because it resolves its report by itself.
 */
export function mergeAlerts (
  reported: ReadonlyArray<Alert & Pick<ListedAlert, 'silencedBy'>>
): { readonly firing: ListedAlert[], readonly past: ListedAlert[] } {
  const endOf = ({ endsAtMs }: ListedAlert): number => endsAtMs ?? Infinity
  const alerts = reported.map(alert => ({ ...alert, endsAtMs: alert.endsAtMs < 0 ? null : alert.endsAtMs }))
    .sort((a, b) => a.startsAtMs - b.startsAtMs)
  const keyOf = ({ resource, rule, subject, fingerprint }: ListedAlert): string =>
    resource === 'topic' ? `${rule} ${subject}` : fingerprint
  const merged: ListedAlert[] = []
  for (const [first, ...later] of Map.groupBy(alerts, keyOf).values()) {
    merged.push(first!)
    for (const alert of later) {
      const last = merged.at(-1)!
      if (alert.startsAtMs > endOf(last)) merged.push(alert)
      else if (endOf(alert) > endOf(last)) merged[merged.length - 1] = { ...alert, startsAtMs: last.startsAtMs }
    }
  }
  const rank = ({ severity }: ListedAlert): number => severity === 'critical' ? 0 : 1
  return {
    firing: merged.filter(({ endsAtMs }) => endsAtMs === null)
      .sort((a, b) => rank(a) - rank(b) || b.startsAtMs - a.startsAtMs),
    past: merged.filter(({ endsAtMs }) => endsAtMs !== null).sort((a, b) => endOf(b) - endOf(a))
  }
}
