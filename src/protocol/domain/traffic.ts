/** The traffic of clients by its source. Threads, brokers and tools all add it up and rank it in the same way. */

export interface TrafficCounts {
  bytesIn: number
  bytesOut: number
  requests: number
  newConnections: number
}

/** A text is null if the entry covers several values of it. A client without an id has an empty one. */
export interface TrafficEntry extends TrafficCounts {
  principal: string | null
  clientId: string | null
  protocol: string | null
  host: string | null
}

/** Each grouping counts all traffic, so a user or host that spreads its load over many client ids still stands out. */
export const groupings = ['users', 'clients', 'hosts'] as const
export type Grouping = (typeof groupings)[number]
export type TrafficReport = Readonly<Record<Grouping, TrafficEntry[]>>

/** The most entries of one grouping in a report. */
export const trafficEntriesMax = 100

const counts = ['bytesIn', 'bytesOut', 'requests', 'newConnections'] as const
/** A light load for one minute. No total counts as less, so that most of a tiny total is still a small share. */
const lightLoad: TrafficCounts = { bytesIn: 1_000_000, bytesOut: 1_000_000, requests: 1000, newConnections: 100 }
const texts = ['principal', 'clientId', 'protocol', 'host'] as const

export const byGrouping = <T>(make: (grouping: Grouping) => T): Record<Grouping, T> => ({
  users: make('users'),
  clients: make('clients'),
  hosts: make('hosts')
})

export function sourceOf (grouping: Grouping, { principal, clientId, protocol, host }: TrafficEntry): string {
  if (grouping === 'clients') return `${principal}\0${protocol}\0${clientId}`
  return grouping === 'users' ? principal! : host!
}

export function addTraffic (table: Map<string, TrafficEntry>, source: string, entry: TrafficEntry): void {
  const sum = table.get(source)
  if (sum === undefined) table.set(source, { ...entry })
  else {
    for (const name of counts) sum[name] += entry[name]
    for (const name of texts) if (sum[name] !== entry[name]) sum[name] = null
  }
}

/** Ranks entries by their shares of the four counts, so that a flood of connections shows beside one of bytes. */
export function ranked (entries: readonly TrafficEntry[]): TrafficEntry[] {
  const totals = counts.map(name => Math.max(lightLoad[name], entries.reduce((sum, entry) => sum + entry[name], 0)))
  return entries.map(entry => ({ entry, share: counts.reduce((sum, name, at) => sum + entry[name] / totals[at]!, 0) }))
    .sort((a, b) => b.share - a.share).map(({ entry }) => entry)
}

/** Adds reports up, and keeps the busiest sources whose names contain `search`, in any case. */
export function mergeTraffic (reports: readonly TrafficReport[], search = ''): TrafficReport {
  const wanted = search.toLowerCase()
  return byGrouping(grouping => {
    const table = new Map<string, TrafficEntry>()
    for (const entry of reports.flatMap(report => report[grouping])) {
      const source = sourceOf(grouping, entry)
      if (source.toLowerCase().includes(wanted)) addTraffic(table, source, entry)
    }
    return ranked([...table.values()]).slice(0, trafficEntriesMax)
  })
}
