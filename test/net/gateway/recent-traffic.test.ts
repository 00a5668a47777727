import t from 'tap'
import { screenOf, snapshotOf } from '../../../src/cli/top/top-view.ts'
import { ranked, trafficEntriesMax } from '../../../src/protocol/domain/traffic.ts'
import type { ConnectedClient } from '../../../src/net/gateway/connected-client.ts'
import { handshakeMsMax, RecentTraffic, sourcesMax, trafficWindowMs } from '../../../src/net/gateway/recent-traffic.ts'
import { TrafficMeter } from '../../../src/net/traffic-meter.ts'

function clientOf (user: string, clientId: string, read: number): ConnectedClient {
  const caller = { principal: `User:${user}`, host: `host-of-${user}` }
  const connection = { latestTraffic: { read, written: 0 } }
  return { protocol: 'kafka', caller, clientId, connection, meter: new TrafficMeter(0) } as ConnectedClient
}

t.test('traffic counts once, however reports and sweeps alternate, and for a minute', async t => {
  const traffic = new RecentTraffic()
  const client = clientOf('shop', 'a', 100)
  client.meter.requests = 2
  traffic.collect(client, 0)
  traffic.collect(client, 1)
  client.meter.add({ read: 30, written: 7 }, 2)
  traffic.collect(client, trafficWindowMs - 1)
  t.has(traffic.report('', trafficWindowMs - 1).users, [{ bytesIn: 130, bytesOut: 7, requests: 2, newConnections: 1 }])
  t.has(traffic.report('', trafficWindowMs).users, [{ bytesIn: 30, newConnections: 0 }])
  traffic.collect(client, 2 * trafficWindowMs)
  t.same(traffic.report('', 2 * trafficWindowMs).users, [], 'an idle connection has no entry')
})

t.test('a connection counts only after its handshake, unless that never ends', async t => {
  const traffic = new RecentTraffic()
  const client = { ...clientOf('ANONYMOUS', '', 1), isInHandshake: true }
  traffic.collect(client, 0)
  t.same(traffic.report('', 0).users, [])
  traffic.collect(client, handshakeMsMax)
  t.has(traffic.report('', handshakeMsMax).users, [{ newConnections: 1 }])
})

t.test('random client ids hide neither their user nor other heavy clients', async t => {
  const traffic = new RecentTraffic()
  const ids = 10 * sourcesMax
  traffic.collect(clientOf('shop', 'quiet', 1), 0)
  traffic.collect(clientOf('shop', 'import', 1e6), 0)
  for (let id = 0; id < ids; id++) {
    traffic.collect(clientOf('flood', `random-${id}`, 1000), 0)
    if (id % 10 === 0) traffic.collect(clientOf('shop', 'reconnects', 1), 0)
  }
  const { users, clients, hosts } = traffic.report('', 0)
  t.has(users[0], { principal: 'User:flood', clientId: null, bytesIn: ids * 1000, newConnections: ids })
  t.same(hosts[0], users[0])
  t.has(clients.slice(0, 2), [{ clientId: 'import' }, { clientId: 'reconnects', newConnections: ids / 10 }])
  t.equal(clients.length, trafficEntriesMax)
  t.same(traffic.report('quiet', 0).clients, [], 'the table has forgotten a quiet client')
})

t.test('a flood of any kind ranks above a client that has most of a tiny total', async t => {
  const source = { principal: null, clientId: null, protocol: null, host: null }
  const usual = { ...source, bytesIn: 100_000, bytesOut: 50_000, requests: 158, newConnections: 3 }
  const quiet = { ...source, bytesIn: 10_000, bytesOut: 7000, requests: 123, newConnections: 0 }
  for (const flood of [{ bytesIn: 2_500_000 }, { bytesOut: 2_500_000 }, { requests: 5000 }, { newConnections: 120 }]) {
    t.has(ranked([usual, { ...quiet, ...flood }])[0], flood)
  }
})

t.test('a client id is cut, and stays text in a terminal', async t => {
  const traffic = new RecentTraffic()
  traffic.collect(clientOf('shop', '\x1b[2J\n'.padEnd(32_000, 'x'), 1), 0)
  const report = traffic.report('', 0)
  t.equal(report.clients[0]!.clientId!.length, 255)
  const snapshot = snapshotOf([], [], [], { ...report, incomplete: [] })
  const screen = { columns: 80, rows: 24, only: 'clients', failure: undefined } as const
  for (const lines of [screenOf(snapshot), screenOf(snapshot, screen)]) {
    t.match(lines.join('\n'), String.raw`User:shop \u{1b}[2J\u{a}xx`)
  }
  t.match(screenOf(snapshotOf([], [], [{ detail: 'broker 2' } as never])).at(-1), 'totals may be too low')
  t.match(screenOf(snapshotOf([], [], []), screen).join('\n'), 'needs Describe on the cluster')
})
