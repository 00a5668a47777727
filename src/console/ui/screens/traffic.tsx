/** The busiest users, client ids and hosts of all brokers. */
import type { VNode } from 'preact'
import type { TrafficSource } from '../../api/schemas/clients.ts'
import { Card, Segments } from '../components/basics.tsx'
import { Loaded } from '../components/page.tsx'
import { type Column, noMatch, numberColumn, Table } from '../components/table.tsx'
import { useAddress } from '../state/address.ts'
import { api } from '../state/api.ts'
import { usePolled } from '../state/polling.ts'
import { useSearch } from '../state/search.ts'
import { bytes, unknown } from '../text/format.ts'

const groupings = { users: 'Users', clients: 'Client ids', hosts: 'Hosts' }
/** The API returns no more rows than this. */
const rowsMax = 100

const textColumn = (
  title: string,
  value: (row: TrafficSource) => string | null,
  isMinor: boolean
): Column<TrafficSource> => ({
  title,
  value,
  isMinor,
  cell: row => value(row) === null ? <span class='muted'>several</span> : value(row) || unknown
})

export function Traffic (): VNode {
  const { query, change } = useAddress()
  const by = query.by === 'users' || query.by === 'hosts' ? query.by : 'clients'
  const traffic = usePolled(api('GET /traffic', { query: { search: useSearch() } }))
  return <Card
    title='Traffic of the last minute'
    hint='It includes closed connections.'
    actions={<Segments label='Group by' options={groupings} value={by} onChange={by => change({ by })} />}>
    <Loaded from={traffic}>
      {({ [by]: rows }) =>
        <>
          <Table<TrafficSource>
            label='Traffic'
            rows={rows}
            keyOf={row => JSON.stringify([row.principal, row.clientId, row.protocol, row.host])}
            empty={noMatch}
            columns={[
              textColumn('Client', row => row.clientId, by !== 'clients'),
              textColumn('Principal', row => row.principal, by !== 'users'),
              textColumn('Host', row => row.host, by !== 'hosts'),
              { ...textColumn('Protocol', row => row.protocol, true), width: 100 },
              numberColumn('In', row => row.bytesIn, { width: 92, format: bytes }),
              numberColumn('Out', row => row.bytesOut, { width: 92, format: bytes, isMinor: true }),
              numberColumn('Requests', row => row.requests, { width: 92 }),
              numberColumn('New connections', row => row.newConnections, { width: 140, isMinor: true })
            ]} />
          {rows.length === rowsMax &&
            <footer>These are the busiest {rowsMax}. Users and Hosts show their totals.</footer>}
        </>}
    </Loaded>
  </Card>
}
