/** Links to a peer whose name fails, lags or changes its address, in virtual time. */
import t, { type Test } from 'tap'
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import { FrameKey } from '../../../src/net/peers/frames.ts'
import { type Resolution, Resolver } from '../../../src/net/peers/resolver.ts'
import type { Transport } from '../../../src/net/peers/transport.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { MemoryNetwork } from './memory-network.ts'
import { Broker } from './peer-kit.ts'

/** The ports of the memory network to which an address may lead. */
const places = { 'the peer': 2, 'another member': 3, 'a closed port': 4, nowhere: 5 }
const [oldAddress, newAddress] = ['10.0.0.1', '10.0.0.2']
const bothLinks = 2
const handshakesMs = 20

/** Broker `a` knows `b` by name. */
async function setUp (t: Test, lookupMs = 5) {
  const scheduler = new VirtualScheduler()
  const network = new MemoryNetwork(scheduler)
  network.cutOff(1, places.nowhere)
  const dns: { resolution: Resolution } = { resolution: { addresses: [oldAddress] } }
  const routes = new Map([[oldAddress, places['the peer']], [newAddress, places['the peer']]])
  const resolver = new Resolver(
    async () => await new Promise(resolve => scheduler.later(lookupMs, () => resolve(dns.resolution))),
    scheduler
  )
  const direct = network.transport(1)
  const transport: Transport = {
    ...direct,
    connect: ({ host, addresses }, handler) => direct.connect({ host, port: routes.get(addresses![0]!)! }, handler)
  }
  const open = async (member: number, more = {}): Promise<Broker> =>
    await Broker.open(t, { member, port: member, scheduler, transport: network.transport(member), ...more })
  const [a, b] = await Promise.all([open(1, { transport, resolver }), open(2), open(3)])
  a.knowAddresses({ ...b.address, host: 'b.mq.test' })
  b.know(a)
  await scheduler.advance(lookupMs + handshakesMs)
  return { scheduler, network, dns, routes, a, b }
}

t.test('links open as soon as a slow lookup ends, and no attempt times out before', async t => {
  const { a } = await setUp(t, 5000)
  t.equal(a.count(metrics.peerLinks), bothLinks)
  t.same(a.said(/cannot be reached/), [])
})

t.test('links open again while lookups fail', async t => {
  const { scheduler, dns, a, b } = await setUp(t)
  dns.resolution = { failure: 'EAI_AGAIN' }
  await b.stop()
  await scheduler.advance(5000)
  await b.restart(5)
  await scheduler.advance(handshakesMs)
  t.equal(a.count(metrics.peerLinks), bothLinks)
})

for (const place of ['another member', 'a closed port', 'nowhere'] as const) {
  for (const isLate of [false, true]) {
    const when = isLate ? 'within a second after DNS knows it' : 'at its first hello'
    t.test(`a peer's new address is used ${when}, if the old one leads to ${place}`, async t => {
      const { scheduler, dns, routes, a, b } = await setUp(t)
      await b.stop()
      routes.set(oldAddress, places[place])
      dns.resolution = { failure: 'ENOTFOUND' }
      await scheduler.advance(20_300)
      await b.restart(5)
      if (isLate) await scheduler.advance(3000)
      t.equal(a.count(metrics.peerLinks), 0)
      dns.resolution = { addresses: [newAddress] }
      await scheduler.advance(handshakesMs + (isLate ? 1000 : 0))
      t.equal(a.count(metrics.peerLinks), bothLinks)
    })
  }
}

for (const lateMs of [450, 2500]) {
  t.test(`a connection that responds after ${lateMs} ms stays in use if no new one opens`, async t => {
    const { scheduler, network, routes, a } = await setUp(t)
    await scheduler.advance(1000)
    routes.set(oldAddress, places.nowhere)
    const beats = [...network.sides].find(({ remote, keys, listener }) =>
      remote === 'memory:2' && listener !== undefined && keys.has(FrameKey.beat)
    )!
    beats.lateMs = lateMs
    await scheduler.advance(lateMs)
    beats.lateMs = 0
    await scheduler.advance(10_000)
    t.equal(beats.closed, false)
    t.equal(a.count(metrics.peersDown), 0)
  })
}
