/** Plots of the metrics history that the brokers keep. One request fetches the data for all plots of a screen. */
import type { VNode } from 'preact'
import type { SeriesName } from '../../../protocol/domain/series.ts'
import { useAddress } from '../state/address.ts'
import { api, type Result } from '../state/api.ts'
import { usePolled } from '../state/polling.ts'
import type { Known } from '../text/format.ts'
import { Card, Segments } from './basics.tsx'
import { Loaded } from './page.tsx'
import { type Line, Plot } from './plot.tsx'

export interface PlotSpec {
  readonly title: string
  readonly note?: string
  readonly format: (value: Known) => string
  /** The series to plot, each with its label. The label of a per-thread series gets the thread's index appended. */
  readonly lines: Readonly<Partial<Record<SeriesName, string>>>
}

type Samples = Result<'GET /history'>

const ranges = { recent: '15 min', hour: '1 hour', day: '24 hours' }
const recentMs = 15 * 60_000

/** A card that plots metrics over time. `subject` narrows them to the topic, group or tube of that name. */
export function History (
  { plots, subject, broker }: { plots: readonly PlotSpec[], subject?: string, broker?: number }
): VNode {
  const { query, change } = useAddress()
  const range = query.range === 'hour' || query.range === 'day' ? query.range : 'recent'
  const series = plots.flatMap(plot => Object.keys(plot.lines) as SeriesName[])
  const history = usePolled(
    api('GET /history', { query: { series, key: subject, broker, range: range === 'day' ? 'day' : 'hour' } })
  )
  return <Card
    title='History'
    actions={<Segments label='Range' options={ranges} value={range} onChange={range => change({ range })} />}>
    <Loaded from={history}>
      {samples => {
        const start = startOf(samples, range === 'recent' ? recentMs : Infinity)
        if (samples.times.length - start < 2) {
          return <p class='no-samples'>
            No samples yet. Brokers take one every 10 seconds, and keep one of every 5 minutes for a day.
          </p>
        }
        return <div class={`plots of-${plots.length}`}>
          {plots.map(plot =>
            <Plot
              key={plot.title}
              label={plot.title}
              note={plot.note}
              format={plot.format}
              timesMs={samples.times.slice(start)}
              lines={linesOf(plot, samples, start)} />
          )}
        </div>
      }}
    </Loaded>
  </Card>
}

/**
 * Returns the index of the sample where a plot starts: the first one within the last `spanMs` that has data. Skipping
 * the empty samples keeps a new cluster's plots from being mostly blank.
 */
function startOf ({ times, series }: Samples, spanMs: number): number {
  const start = times.findIndex((ms, index) =>
    ms >= times.at(-1)! - spanMs && (series.length === 0 || series.some(({ values }) => values[index] !== null))
  )
  return start < 0 ? times.length : start
}

function linesOf (plot: PlotSpec, { times, series, omitted, incomplete }: Samples, start: number): Line[] {
  return Object.entries(plot.lines).flatMap(([name, label]) => {
    const found = series.filter(one => one.name === name)
    if (found.length === 0) {
      // Brokers record a series only once it exceeds 0, so a missing one is drawn as 0 wherever others have samples.
      const isZero = (index: number): boolean =>
        omitted === 0 && incomplete.length === 0 && series.some(({ values }) => values[index] !== null)
      return [{ label, values: times.map((_ms, index) => isZero(index) ? 0 : null).slice(start) }]
    }
    return found.map(({ key, values }) => ({
      label: name.startsWith('thread.') ? `${label} ${key}` : label,
      values: values.slice(start)
    }))
  })
}
