/** The connections of clients to all brokers. */
import type { VNode } from 'preact'
import type { ClientConnection } from '../../api/schemas/clients.ts'
import { Action, onCluster, Opener } from '../components/action.tsx'
import { Badge, Card, Empty, Facts } from '../components/basics.tsx'
import { Loaded, Page } from '../components/page.tsx'
import { actionsColumn, Filter, numberColumn, Table } from '../components/table.tsx'
import { api } from '../state/api.ts'
import { useSearchedList } from '../state/search.ts'
import { byteRate, bytes, count, duration, plural, unknown } from '../text/format.ts'
import { Traffic } from './traffic.tsx'

export function Connections (): VNode {
  const connections = useSearchedList(api('GET /connections', { query: { limit: 5000 } }))
  return <Page title='Connections' actions={<Filter label='Filter connections' />}>
    <Traffic />
    <Card title='Open connections' hint={connections.data && plural(connections.data.total, 'connection')}>
      <Loaded from={connections}>
        {({ items, total }) =>
          <>
            <Table<ClientConnection>
              label='Connections'
              rows={items.toSorted((a, b) => a.id < b.id ? -1 : 1)}
              keyOf={row => row.id}
              textOf={row => `${row.principal} ${row.clientId} ${row.address} ${row.protocol}`}
              sort='-Age'
              empty={
                <Empty icon='connections' title='No client is connected'>
                  Point a Kafka or beanstalkd client at a broker, and it appears here.
                </Empty>
              }
              columns={[
                {
                  title: 'Client',
                  value: row => row.clientId,
                  cell: row =>
                    <>
                      {row.throttleMs > 0 && <Badge tone='warning'>throttled {duration(row.throttleMs)}</Badge>}
                      {row.clientId ?? unknown}
                    </>
                },
                { title: 'Principal', isMinor: true, value: row => row.principal },
                { title: 'Address', width: 150, isMinor: true, value: row => row.address },
                {
                  title: 'Protocol',
                  width: 140,
                  isMinor: true,
                  value: row => row.protocol,
                  cell: row =>
                    <>
                      <Badge>{row.protocol}</Badge>
                      {row.isTls && <Badge tone='good'>TLS</Badge>}
                    </>
                },
                numberColumn('Broker', row => row.broker, { width: 72, isMinor: true }),
                numberColumn('In', row => row.bytesInPerSecond, { width: 100, format: byteRate }),
                numberColumn('Out', row => row.bytesOutPerSecond, { width: 100, format: byteRate, isMinor: true }),
                numberColumn('Age', row => row.ageMs, { format: duration, isMinor: true }),
                actionsColumn(
                  92,
                  row =>
                    <Opener label={`Close the connection from ${row.address}`} dialog={<Close connection={row} />}>
                      Close
                    </Opener>
                )
              ]} />
            {total > items.length && <footer>These are the busiest {count(items.length)}.</footer>}
          </>}
      </Loaded>
    </Card>
  </Page>
}

function Close (
  { connection: { id, principal, clientId, address, bytesIn, bytesOut, requestsInFlight } }: {
    connection: ClientConnection
  }
): VNode {
  return <Action
    title='Close the connection'
    submit='Disconnect'
    isDestructive
    needs={onCluster('Alter')}
    call={() => api('DELETE /connections/:id', { id })}
    done={() => 'The connection is closed.'}>
    <Facts
      facts={{
        Principal: principal,
        Client: clientId,
        Address: address,
        Received: bytes(bytesIn),
        Sent: bytes(bytesOut),
        'Requests in flight': requestsInFlight
      }} />
    <p>Most clients reconnect at once. To keep one out, delete its user or give it a quota.</p>
  </Action>
}
