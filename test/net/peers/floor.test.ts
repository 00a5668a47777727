/** The links between brokers of different releases. Those up to 0.7.0 speak version 2 of the protocol. */
import { once } from 'node:events'
import net from 'node:net'
import t, { type Test } from 'tap'
import type { MemberId, NodeId } from '../../../src/base/ids.ts'
import {
  type Hello,
  helloFrame,
  lengthBytes,
  readHeader,
  readHello,
  RejectReason,
  unpairedAcceptor,
  welcomeFrame
} from '../../../src/net/peers/frames.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { Reader } from '../../../src/protocol/reader.ts'
import type { ShutOut } from '../../../src/replication/replica/link-messages.ts'
import { override } from '../../sim/mutations/mutation.ts'
import { until } from '../../support/until.ts'
import { Broker } from './peer-kit.ts'
import { hello, RawPeer } from './raw-peer.ts'

const [old, other] = [7, 8] as [MemberId, MemberId]
const current = { versionMax: 3, incarnation: 1, features: featureRange }

function shutOut (broker: Broker, members: ShutOut): void {
  broker.shutOut = members
  broker.knowAddresses(...broker.peers)
}

async function rejectionOf (t: Test, broker: Broker, changes: Partial<Hello> = {}): Promise<unknown> {
  const peer = await RawPeer.connect(t, broker)
  peer.write(helloFrame(hello(broker, changes)))
  return await peer.rejection()
}

const greet = async (t: Test, broker: Broker, changes: Partial<Hello> = {}): Promise<RawPeer> =>
  await (await RawPeer.connect(t, broker)).greet(broker, changes)

t.test('a hello of protocol 2 before the controller has named the members gets unavailable', async t => {
  t.teardown(override(Broker.prototype, 'tellAll', () => () => {}))
  const broker = await Broker.open(t, { member: 1 })
  t.match(await rejectionOf(t, broker), { code: RejectReason.unavailable })
  await greet(t, broker, current)
  shutOut(broker, [])
  await greet(t, broker)
})

t.test('below the floor, a broker welcomes only its own version', async t => {
  const broker = await Broker.open(t, { member: 1 })
  shutOut(broker, 'all')
  t.match(await rejectionOf(t, broker), { code: RejectReason.version, reason: /upgrade\.md/ })
  await greet(t, broker, current)
})

t.test('a member turns out to be old: its connection is dropped, and it is welcome again once upgraded', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const [dropped, kept] = [await greet(t, broker, { from: old }), await greet(t, broker, { from: other })]
  shutOut(broker, [old])
  await dropped.until(() => dropped.closed)
  t.match(await rejectionOf(t, broker, { from: old }), { code: RejectReason.version })
  await greet(t, broker, { from: old, ...current })
  t.notOk(kept.closed)
})

t.test('a broker links to 0.7.0, and closes those links when that member turns out to be old', async t => {
  const links: Array<{ readonly socket: net.Socket, readonly versionMin: number }> = []
  const server = net.createServer(socket => {
    t.teardown(() => socket.destroy())
    socket.on('error', () => {}).once('data', (bytes: Buffer) => {
      const reader = new Reader(bytes, lengthBytes, bytes.length)
      const { correlation } = readHeader(reader)
      links.push({ socket, versionMin: readHello(reader)!.versionMin })
      socket.write(welcomeFrame(correlation, { version: 2, member: old, acceptor: unpairedAcceptor }))
    })
  }).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as net.AddressInfo
  const broker = await Broker.open(t, { member: 1 })
  broker.knowAddresses({ member: old, nodeId: 7 as NodeId, host: '127.0.0.1', port })
  await until(() => broker.said(/link to a peer is open/).length >= 2)
  const before = links.splice(0)
  t.same([...new Set(before.map(({ versionMin }) => versionMin))], [2])
  shutOut(broker, [old])
  await until(() => before.every(({ socket }) => socket.destroyed) && links.some(({ versionMin }) => versionMin === 3))
})

t.test('a hello whose feature levels do not overlap with this version is rejected', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const { min, max } = featureRange
  for (const features of [{ min: max + 1, max: max + 2 }, { min: min - 2, max: min - 1 }]) {
    t.match(await rejectionOf(t, broker, { ...current, features }), {
      code: RejectReason.version,
      reason: `at feature levels ${features.min} to ${features.max}`
    })
  }
  await greet(t, broker, { ...current, features: { min: max, max: max + 1 } })
})
