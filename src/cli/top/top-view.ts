/** Lays out the screen of `top`. */
import { styleText } from 'node:util'
import type { SeriesName } from '../../base/metrics/series.ts'
import { printable } from '../../base/text/printable.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { MissingPart } from '../../client/admin/monitor-admin.ts'
import type { ListedAlert, MergedSeries } from '../../client/admin/monitor-merge.ts'
import { plural } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

type Column = readonly [series: SeriesName, head: string, format: (value: number) => string]

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })
const count = (value: number): string =>
  value < 10_000 ? String(Number(value.toFixed(value < 10 ? 1 : 0))) : compact.format(value)
const bytes = (value: number): string => formatBytes(Math.round(value)).replace(/(?<=\d{3})\.\d/, '')
const age = (seconds: number): string => seconds < 1 ? '0s' : spanAsText(1000 * seconds)

/** The columns of each table, most important first: they set the sort order, and narrow terminals omit later ones. */
const sections = {
  topics: [
    ['topic.messagesIn', 'in/s', count],
    ['topic.messagesOut', 'read/s', count],
    ['topic.bytesIn', 'recv/s', bytes],
    ['topic.bytesOut', 'sent/s', bytes],
    ['topic.logBytes', 'size', bytes],
    ['topic.pending', 'delayed', count]
  ],
  groups: [
    ['group.lag', 'lag', count],
    ['group.lagSeconds', 'behind', age],
    ['group.messagesOut', 'read/s', count],
    ['group.members', 'members', count]
  ],
  tubes: [
    ['tube.ready', 'ready', count],
    ['tube.oldestReady', 'oldest', age],
    ['tube.put', 'put/s', count],
    ['tube.deleted', 'done/s', count],
    ['tube.buried', 'buried', count],
    ['tube.reserved', 'reserved', count],
    ['tube.delayed', 'delayed', count]
  ]
} as const satisfies Record<string, readonly Column[]>

export type SectionName = keyof typeof sections
const sectionNames = Object.keys(sections) as SectionName[]
export const shownSeries: readonly SeriesName[] = sectionNames.flatMap(name => sections[name].map(([series]) => series))

/** A topic, group or tube: its `name`, and its metrics by short name (`lag` for `group.lag`), null if unknown. */
type Row = Readonly<Record<string, string | number | null>>

export interface Snapshot extends Readonly<Record<SectionName, readonly Row[]>> {
  /** The sum over the brokers; null if none of them tells. */
  readonly activeThreads: number | null
  readonly alerts: readonly ListedAlert[]
  readonly incomplete: readonly MissingPart[]
}

export interface Screen {
  readonly columns: number
  readonly rows: number
  readonly only: SectionName | undefined
  readonly failure: string | undefined
}

const fieldOf = (series: SeriesName): string => series.split('.')[1]!

export function snapshotOf (
  series: readonly MergedSeries[],
  alerts: readonly ListedAlert[],
  incomplete: readonly MissingPart[]
): Snapshot {
  const rowsOf = (columns: readonly Column[]): Row[] => {
    const byKey = Map.groupBy(series.filter(({ name }) => columns.some(([own]) => own === name)), ({ key }) => key)
    return Array.from(byKey, ([key, own]) => ({
      key,
      values: columns.map(([name]) => own.find(one => one.name === name)?.values[0] ?? null)
    }))
      .sort((a, b) =>
        a.values.map((value, at) => (b.values[at] ?? 0) - (value ?? 0)).find(Boolean) ?? (a.key < b.key ? -1 : 1)
      )
      .map(({ key, values }) => ({
        name: key,
        ...Object.fromEntries(columns.map(([name], at) => [fieldOf(name), values[at]!]))
      }))
  }
  const { topics, groups, tubes } = sections
  const activeThreads = series.find(({ name }) => name === 'broker.activeThreads')?.values[0] ?? null
  return { topics: rowsOf(topics), groups: rowsOf(groups), tubes: rowsOf(tubes), activeThreads, alerts, incomplete }
}

const cellWidth = 10
const nameWidthMin = 20
const alertLinesMax = 3

/** Returns the lines to show, styled and cut to fit `screen`. Without `screen`, it returns all as plain text. */
export function screenOf (snapshot: Snapshot, screen?: Screen): string[] {
  const { columns = Infinity, rows = Infinity, only } = screen ?? {}
  const style = (format: Parameters<typeof styleText>[0], line: string): string =>
    screen === undefined ? line : styleText(format, cut(line, columns))
  const { alerts, incomplete } = snapshot
  const shownAlerts = screen === undefined ? alerts : alerts.slice(0, alertLinesMax)
  const problems = screen === undefined ? [] : [
    ...screen.failure === undefined ? [] : [`Not updated: ${screen.failure}`],
    ...incomplete.map(({ detail }) => `No response from ${detail}`)
  ]
  const head = [
    style('bold', totalsOf(snapshot)),
    ...problems.map(line => style('yellow', printable(line))),
    ...shownAlerts.map(({ severity, rule, summary }) =>
      style(severity === 'critical' ? 'red' : 'yellow', printable(`${rule}: ${summary}`))
    )
  ]
  const names = only === undefined ? sectionNames : [only]
  const heights = share(rows - head.length - 2 * names.length - 1, names.map(name => snapshot[name].length || 1))
  const longest = names.flatMap(name => snapshot[name]).reduce(
    (most, { name }) => Math.max(most, widthOf(printable(String(name)))),
    0
  )
  const cellsMax = Math.max(...names.map(name => sections[name].length))
  const nameWidth = Math.max(nameWidthMin, Math.min(longest, columns - cellsMax * cellWidth))
  const lineOf = (name: string, cells: readonly string[]): string =>
    padded(cut(printable(name), screen === undefined ? Infinity : nameWidth), nameWidth) +
    cells.slice(0, Math.max(1, (columns - nameWidth) / cellWidth)).map(cell => cell.padStart(cellWidth)).join('')
  const body = names.flatMap((name, index) => {
    const [all, own] = [snapshot[name], sections[name] as readonly Column[]]
    const shown = all.slice(0, heights[index])
    const title = `${name.toUpperCase()}${shown.length < all.length ? ` ${shown.length}/${all.length}` : ''}`
    const heads = lineOf(title, own.map(([, head]) => head))
    const lines = shown.map(row =>
      lineOf(
        String(row['name']),
        own.map(([series, , format]) => row[fieldOf(series)] === null ? '-' : format(Number(row[fieldOf(series)])))
      )
    )
    const bar = screen === undefined ? heads : style('inverse', heads.padEnd(columns))
    return ['', bar, ...all.length === 0 ? [style('dim', '(none)')] : lines]
  })
  if (screen === undefined) return [...head, ...body]
  const lines = [...head, ...body].slice(0, rows - 1)
  const keys = style('dim', 'a all   t topics   g groups   j job tubes   q quit')
  return [...lines, ...Array<string>(rows - 1 - lines.length).fill(''), keys]
}

function totalsOf ({ topics, groups, activeThreads, alerts }: Snapshot): string {
  const sum = (rows: readonly Row[], field: string): number => rows.reduce((sum, row) => sum + Number(row[field]), 0)
  const [bytesIn, bytesOut] = [sum(topics, 'bytesIn'), sum(topics, 'bytesOut')].map(bytes)
  return `RingMQ   in ${count(sum(topics, 'messagesIn'))} messages/s, ${bytesIn}/s   out ${bytesOut}/s   ` +
    `lag ${count(sum(groups, 'lag'))}${alerts.length === 0 ? '' : `   ${plural(alerts.length, 'alert')}`}` +
    (activeThreads === null ? '' : `   ${plural(activeThreads, 'active thread')}`)
}

/** Divides lines evenly among the sections, and gives what one does not need to the others. */
function share (lines: number, wanted: readonly number[]): number[] {
  const heights = [...wanted]
  const ascending = [...wanted.keys()].sort((a, b) => wanted[a]! - wanted[b]!)
  for (const [done, index] of ascending.entries()) {
    heights[index] = Math.max(1, Math.min(wanted[index]!, Math.floor(lines / (wanted.length - done))))
    lines -= heights[index]
  }
  return heights
}

/** The characters that take two cells of a terminal. */
const wide = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{Emoji_Presentation}]/gu
const widthOf = (text: string): number => [...text].length + (text.match(wide)?.length ?? 0)
const padded = (text: string, width: number): string => text + ' '.repeat(Math.max(0, width - widthOf(text)))

function cut (text: string, width: number): string {
  if (widthOf(text) <= width) return text
  const kept = [...text].slice(0, width - 1)
  while (kept.length > 0 && widthOf(kept.join('')) >= width) kept.pop()
  return `${kept.join('')}…`
}
