/** A plot of series over time. It is the only component that knows uPlot. */
import type { VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import UPlot from 'uplot'
import { byteRate, bytes, dateTime, type Known } from '../text/format.ts'

export interface Line {
  readonly label: string
  /** One value for each time. A gap in the samples is null, and stays a gap. */
  readonly values: ReadonlyArray<number | null>
}

/** These colours have enough contrast on both themes. */
const colors = ['#6c72f6', '#12a594', '#e08a00', '#e5548a', '#2f9be8', '#8e9a2b']
const axisColor = '#7f8798'
const gridColor = '#7f879824'
const heightPixels = 170
const powersOfTwo = Array.from({ length: 53 }, (_, exponent) => 2 ** exponent)

export function Plot ({ label, note, timesMs, lines, format }: {
  label: string
  note?: string | undefined
  timesMs: readonly number[]
  lines: readonly Line[]
  format: (value: Known) => string
}): VNode {
  const element = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot>(null)
  const [cursor, setCursor] = useState<number | null>(null)

  useLayoutEffect(() => {
    const parent = element.current!
    const font = `11px ${getComputedStyle(parent).fontFamily}`
    const isBytes = format === bytes || format === byteRate
    const axis = { stroke: axisColor, font, ticks: { show: false }, grid: { stroke: gridColor, width: 1 } }
    const created = plot.current = new UPlot(
      {
        width: parent.clientWidth,
        height: heightPixels,
        ms: 1,
        padding: [10, 26, 0, 0],
        legend: { show: false },
        cursor: { y: false, drag: { x: false, y: false } },
        scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.1 : 1] } },
        axes: [
          {
            ...axis,
            size: 26,
            space: 56,
            grid: { show: false },
            values: (_plot, ticks, _axis, _space, stepMs) =>
              ticks.map(ms => dateTime(ms).slice(11, stepMs < 60_000 ? 19 : 16))
          },
          {
            ...axis,
            size: 72,
            space: 34,
            ...isBytes && { incrs: powersOfTwo },
            values: (_plot, ticks) => ticks.map(format)
          }
        ],
        series: [
          {},
          ...lines.map((_line, index) => {
            const stroke = colors[index % colors.length]!
            return {
              stroke,
              width: 1.75,
              fill: lines.length <= 2 ? `${stroke}1c` : undefined,
              points: { size: 4, fill: stroke, show: false, filter: loneSamples }
            }
          })
        ],
        hooks: { setCursor: [({ cursor }) => setCursor(cursor.idx ?? null)] }
      },
      [[], ...lines.map(() => [])],
      parent
    )
    const observer = new ResizeObserver(() => created.setSize({ width: parent.clientWidth, height: heightPixels }))
    observer.observe(parent)
    return () => {
      observer.disconnect()
      created.destroy()
    }
  }, [lines.length])

  useLayoutEffect(() => plot.current!.setData([[...timesMs], ...lines.map(line => [...line.values])]), [timesMs, lines])

  return <div class='plot'>
    <h3>{label}</h3>
    <ul class='legend'>
      {lines.map(({ label, values }, index) =>
        <li key={label}>
          <span class='swatch' style={{ background: colors[index % colors.length] }} />
          <span class='name'>{label}</span>
          <strong>
            {format(cursor === null ? values.slice(-4).findLast(value => value !== null) : values[cursor])}
          </strong>
        </li>
      )}
      {cursor !== null && <li class='at'>{dateTime(timesMs[cursor]).slice(11)}</li>}
    </ul>
    {note && <p class='muted'>{note}</p>}
    <div class='canvas' ref={element} role='img' aria-label={`${label} over time`} />
  </div>
}

/** Returns the indexes of samples with a gap on both sides. No line reaches them, so they are drawn as points. */
function loneSamples (plot: UPlot, series: number): number[] {
  const values = [...plot.data[series]!]
  return [...values.keys()].filter(index =>
    [-1, 0, 1].every(step => (typeof values[index + step] === 'number') === (step === 0))
  )
}
