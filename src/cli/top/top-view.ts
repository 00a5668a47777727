/** Lays out the screen of `top`. */
import { styleText } from 'node:util'
import type { SeriesName } from '../../protocol/domain/series.ts'
import { printable } from '../../base/text/printable.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { UnavailableSource } from '../../client/admin/monitor-admin.ts'
import type { ListedAlert, MergedSeries } from '../../client/admin/monitor-merge.ts'
import { type Grouping, groupings, type TrafficReport, type TrafficEntry } from '../../protocol/domain/traffic.ts'
import { plural } from '../terminal/table.ts'
import { spanAsText } from '../terminal/times.ts'

type Column = readonly [series: SeriesName, head: string, format: (value: number) => string]

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })
const count = (value: number): string =>
  value < 10_000 ? String(Number(value.toFixed(value < 10 ? 1 : 0))) : compact.format(value)
const bytes = (value: number): string => formatBytes(Math.round(value)).replace(/(?<=\d{3})\.\d/, '')
const age = (seconds: number): string => seconds < 1 ? '0s' : spanAsText(1000 * seconds)
/** A broker counts a job's age from when it first saw the job, so anew after its start or a takeover. */
const leastAge = (seconds: number): string => `≥${age(seconds)}`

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
    ['tube.oldestReady', 'oldest', leastAge],
    ['tube.put', 'put/s', count],
    ['tube.deleted', 'done/s', count],
    ['tube.buried', 'buried', count],
    ['tube.reserved', 'reserved', count],
    ['tube.delayed', 'delayed', count]
  ]
} as const satisfies Record<string, readonly Column[]>

type SeriesSection = keyof typeof sections
export type SectionName = SeriesSection | 'clients'
const sectionNames = Object.keys(sections) as SeriesSection[]
export const shownSeries: readonly SeriesName[] = sectionNames.flatMap(name => sections[name].map(([series]) => series))

/** A topic, group or tube: its `name`, and its metrics by short name (`lag` for `group.lag`), null if unknown. */
type Row = Readonly<Record<string, string | number | null>>

export interface Snapshot extends Readonly<Record<SeriesSection, readonly Row[]>> {
  /** The sum over the brokers; null if none of them tells. */
  readonly activeThreads: number | null
  readonly alerts: readonly ListedAlert[]
  readonly incomplete: readonly UnavailableSource[]
  /** The number of figures that the brokers' limits on topics and tubes leave out. */
  readonly omitted: number
  /** Null without Describe on the cluster. */
  readonly traffic: TrafficReport & { readonly incomplete: readonly UnavailableSource[] } | null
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
  incomplete: readonly UnavailableSource[],
  traffic: Snapshot['traffic'] = null,
  omitted = 0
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
  return {
    topics: rowsOf(topics),
    groups: rowsOf(groups),
    tubes: rowsOf(tubes),
    activeThreads,
    alerts,
    incomplete,
    omitted,
    traffic
  }
}

interface Section {
  readonly title: string
  readonly heads: readonly string[]
  readonly rows: ReadonlyArray<{ readonly name: string, readonly cells: readonly string[] }>
}

function seriesSection (title: SeriesSection, snapshot: Snapshot): Section {
  const own: readonly Column[] = sections[title]
  const cellsOf = (row: Row): string[] =>
    own.map(([series, , format]) => row[fieldOf(series)] === null ? '-' : format(Number(row[fieldOf(series)])))
  const rows = snapshot[title].map(row => ({ name: String(row['name']), cells: cellsOf(row) }))
  return { title, heads: own.map(([, head]) => head), rows }
}

/** The user comes first, so that a client id can neither pass for another user nor for the row of a topic. */
const sourceNames: Readonly<Record<Grouping, (row: TrafficEntry) => string>> = {
  users: ({ principal }) => principal!,
  clients: ({ principal, clientId, protocol }) => `${principal} ${clientId || `(${protocol})`}`,
  hosts: ({ host }) => host!
}

const trafficSection = (title: Grouping, traffic: TrafficReport): Section => ({
  title,
  heads: ['recv/min', 'sent/min', 'reqs/min', 'conns/min'],
  rows: traffic[title].map(row => ({
    name: sourceNames[title](row),
    cells: [bytes(row.bytesIn), bytes(row.bytesOut), count(row.requests), count(row.newConnections)]
  }))
})

const cellWidth = 10
const nameWidthMin = 20
const alertLinesMax = 3

/** Returns the lines to show, styled and cut to fit `screen`. Without `screen`, it returns all as plain text. */
export function screenOf (snapshot: Snapshot, screen?: Screen): string[] {
  const { columns = Infinity, rows = Infinity, only } = screen ?? {}
  const style = (format: Parameters<typeof styleText>[0], line: string): string =>
    screen === undefined ? line : styleText(format, cut(line, columns))
  const { alerts, incomplete, traffic } = snapshot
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
  const ofSeries = sectionNames.filter(name => (only ?? name) === name).map(name => seriesSection(name, snapshot))
  const showsTraffic = traffic !== null && (only ?? 'clients') === 'clients'
  // A terminal that shows everything has too few lines for the hosts.
  const ofTraffic = !showsTraffic ? [] : groupings.filter(name => name !== 'hosts' || screen === undefined || only)
    .map(name => trafficSection(name, traffic))
  const notes = showsTraffic
    ? traffic.incomplete.map(({ detail }) => `Clients are missing: ${detail}`)
    : only === 'clients'
    ? ['Seeing the clients needs Describe on the cluster.']
    : []
  if (screen === undefined && incomplete.length > 0) {
    notes.unshift('Some brokers have not responded, so groups and topics may be missing, and totals may be too low.')
  }
  if (snapshot.omitted > 0) {
    notes.unshift('Some tubes or topics are left out or lack figures, because of metrics.tubes or metrics.topics.')
  }
  const all = [...ofSeries, ...ofTraffic]
  const heights = share(rows - head.length - notes.length - 2 * all.length - 1, all.map(({ rows }) => rows.length || 1))
  const body = all.flatMap((section, index) => {
    const nameWidth = nameWidthOf(index < ofSeries.length ? ofSeries : ofTraffic, columns)
    const lineOf = (name: string, cells: readonly string[]): string =>
      padded(cut(printable(name), screen === undefined ? Infinity : nameWidth), nameWidth) +
      cells.slice(0, Math.max(1, (columns - nameWidth) / cellWidth)).map(cell => cell.padStart(cellWidth)).join('')
    const lines = section.rows.slice(0, heights[index]).map(({ name, cells }) => lineOf(name, cells))
    const part = lines.length < section.rows.length ? ` ${lines.length}/${section.rows.length}` : ''
    const heads = lineOf(section.title.toUpperCase() + part, section.heads)
    const bar = screen === undefined ? heads : style('inverse', heads.padEnd(columns))
    return ['', bar, ...lines.length === 0 ? [style('dim', incomplete.length > 0 ? '(none seen)' : '(none)')] : lines]
  }).concat(notes.map(line => style('yellow', printable(line))))
  if (screen === undefined) return [...head, ...body]
  const lines = [...head, ...body].slice(0, rows - 1)
  const keys = style('dim', 'a all   t topics   g groups   j job tubes   c clients   q quit')
  return [...lines, ...Array<string>(rows - 1 - lines.length).fill(''), keys]
}

/** Returns the width of the first column, for sections whose columns line up. */
function nameWidthOf (aligned: readonly Section[], columns: number): number {
  const longest = aligned.flatMap(({ rows }) => rows).reduce(
    (most, { name }) => Math.max(most, widthOf(printable(name))),
    0
  )
  const cellsMax = Math.max(...aligned.map(({ heads }) => heads.length))
  return Math.max(nameWidthMin, Math.min(longest, columns - cellsMax * cellWidth))
}

function totalsOf ({ topics, groups, activeThreads, alerts, incomplete, omitted }: Snapshot): string {
  const sum = (rows: readonly Row[], field: string): number => rows.reduce((sum, row) => sum + Number(row[field]), 0)
  const [bytesIn, bytesOut] = [sum(topics, 'bytesIn'), sum(topics, 'bytesOut')].map(bytes)
  const isPartial = incomplete.length > 0 || (omitted > 0 && topics.some(row => row['messagesIn'] === null))
  return `RingMQ   ${isPartial ? 'at least: ' : ''}in ${
    count(sum(topics, 'messagesIn'))
  } messages/s, ${bytesIn}/s   out ${bytesOut}/s   ` +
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
