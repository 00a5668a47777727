/** The traffic of clients by its source. Threads, brokers and tools all add it up and rank it in the same way. */

export interface TrafficCounts {
  bytesIn: number
  bytesOut: number
  requests: number
  newConnections: number
}

/** A text is null if the row covers several values of it. A client without an id has an empty one. */
export interface TrafficRow extends TrafficCounts {
  principal: string | null
  clientId: string | null
  protocol: string | null
  host: string | null
}

/** Each grouping counts all traffic, so a user or host that spreads its load over many client ids still stands out. */
export const groupings = ['users', 'clients', 'hosts'] as const
export type Grouping = (typeof groupings)[number]
export type TrafficReport = Readonly<Record<Grouping, TrafficRow[]>>

/** The most rows of one grouping in a report. */
export const trafficRowsMax = 100

const counts = ['bytesIn', 'bytesOut', 'requests', 'newConnections'] as const
/** A light load for one minute. No total counts as less, so that most of a tiny total is still a small share. */
const lightLoad: TrafficCounts = { bytesIn: 1_000_000, bytesOut: 1_000_000, requests: 1000, newConnections: 100 }
const texts = ['principal', 'clientId', 'protocol', 'host'] as const

export const byGrouping = <T>(make: (grouping: Grouping) => T): Record<Grouping, T> => ({
  users: make('users'),
  clients: make('clients'),
  hosts: make('hosts')
})

export function sourceOf (grouping: Grouping, { principal, clientId, protocol, host }: TrafficRow): string {
  if (grouping === 'clients') return `${principal}\0${protocol}\0${clientId}`
  return grouping === 'users' ? principal! : host!
}

export function addTraffic (table: Map<string, TrafficRow>, source: string, row: TrafficRow): void {
  const sum = table.get(source)
  if (sum === undefined) table.set(source, { ...row })
  else {
    for (const name of counts) sum[name] += row[name]
    for (const name of texts) if (sum[name] !== row[name]) sum[name] = null
  }
}

/** Ranks rows by their shares of the four counts, so that a flood of connections shows beside one of bytes. */
export function ranked (rows: readonly TrafficRow[]): TrafficRow[] {
  const totals = counts.map(name => Math.max(lightLoad[name], rows.reduce((sum, row) => sum + row[name], 0)))
  return rows.map(row => ({ row, share: counts.reduce((sum, name, at) => sum + row[name] / totals[at]!, 0) }))
    .sort((a, b) => b.share - a.share).map(({ row }) => row)
}

/** Adds reports up, and keeps the busiest sources whose names contain `search`, in any case. */
export function mergeTraffic (reports: readonly TrafficReport[], search = ''): TrafficReport {
  const wanted = search.toLowerCase()
  return byGrouping(grouping => {
    const table = new Map<string, TrafficRow>()
    for (const row of reports.flatMap(report => report[grouping])) {
      const source = sourceOf(grouping, row)
      if (source.toLowerCase().includes(wanted)) addTraffic(table, source, row)
    }
    return ranked([...table.values()]).slice(0, trafficRowsMax)
  })
}
