/** Invalid input on the peer port is rejected with a response if possible, counted and logged, and affects no peer. */
import { once } from 'node:events'
import t from 'tap'
import type { RaftGroupKey, MemberId, Term } from '../../../src/base/ids.ts'
import { metrics, peerDropReasons, peerRejectionReasons } from '../../../src/runtime/metrics/metrics.ts'
import { encode } from '../../../src/base/encoding/msgpack.ts'
import { beatFrame, FrameKey, type Hello, helloFrame, Purpose, RejectReason } from '../../../src/net/peers/frames.ts'
import type { SocketTransport } from '../../../src/net/peers/socket-transport.ts'
import { groupKeyBytes, raftMessageBytes, writeGroupKey, writeRaftMessage } from '../../../src/replication/raft/wire.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import { memoryOf } from '../../../src/runtime/rings/ring.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { oneOfEachKind } from '../../replication/raft/messages.ts'
import { until } from '../../support/until.ts'
import { Broker, groupIds, groups, openPair } from './peer-kit.ts'
import { frameOf, hello, RawPeer } from './raw-peer.ts'

const future = { versionMax: 5, incarnation: 1, features: featureRange }
const rejections = (broker: Broker, name: (typeof peerRejectionReasons)[number]): number =>
  broker.count(metrics.peerRefusals, peerRejectionReasons.indexOf(name))

function raftBody (message: RaftMessage, group: RaftGroupKey = groups[0]!): Uint8Array {
  const { bytes, view } = memoryOf(new ArrayBuffer(groupKeyBytes + raftMessageBytes(message)))
  writeGroupKey(group, bytes, view, 0)
  writeRaftMessage(message, bytes, view, groupKeyBytes)
  return bytes
}

/** A message for a partition, as the links of another broker send it. */
function askBody (message: unknown, changes: object = {}): Uint8Array {
  return Buffer.concat([
    raftBody({ kind: 'timeout-now', from: 7, to: 1, term: 1 } as RaftMessage).subarray(0, groupKeyBytes),
    encode({ life: 5, number: 1, thread: 0, message, ...changes })
  ])
}

t.test('hellos that do not fit are refused with the reason', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const cases: ReadonlyArray<[changes: Partial<Hello>, code: number, reason: RegExp]> = [
    [{ clusterId: 'another' }, RejectReason.cluster, /cluster another; this is cluster cluster-1/],
    [{ clusterId: '' }, RejectReason.cluster, /cluster/],
    [{ to: 9 as MemberId }, RejectReason.member, /to member 9; this is member 1/],
    [{ from: 1 as MemberId }, RejectReason.member, /two brokers use the same data folder/],
    [{ from: 0 as MemberId }, RejectReason.malformed, /member 0/],
    [{ from: -3 as MemberId }, RejectReason.malformed, /member -3/],
    [{ purpose: 4 as Purpose }, RejectReason.malformed, /purpose 4/],
    [{ ...future, versionMin: 4 }, RejectReason.version, /versions 4 to 5; this broker supports 2 to 3/],
    [{ versionMin: 1, versionMax: 1 }, RejectReason.version, /versions 1 to 1/]
  ]
  for (const [changes, code, reason] of cases) {
    const peer = await RawPeer.connect(t, broker)
    peer.write(helloFrame(hello(broker, changes)))
    const rejected = await peer.rejection()
    t.match(rejected, { code, reason }, JSON.stringify(changes))
  }
  t.same(
    [
      rejections(broker, 'cluster'),
      rejections(broker, 'member'),
      rejections(broker, 'version'),
      rejections(broker, 'malformed')
    ],
    [2, 2, 2, 3]
  )
  t.equal(broker.said(/^rejected \(cluster\)/).length, 1, 'a flood of refusals is a line now and then')
  await until(() => broker.count(metrics.peerConnections) === 0)
})

t.test('a broker of a later version that speaks ours too is welcome', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const peer = await RawPeer.connect(t, broker)
  const later = Buffer.concat([helloFrame(hello(broker, future)), Buffer.from('more')])
  later.writeInt32BE(later.length - 4)
  peer.write(later)
  const { key, body } = await peer.frame()
  t.equal(key, FrameKey.welcome)
  t.equal(body.readInt16BE(0), 3)
})

t.test('what is no hello is refused or dropped', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const wrongMagic = Buffer.from(helloFrame(hello(broker)))
  wrongMagic.write('KAFK', 12)
  const wrongVersion = Buffer.from(helloFrame(hello(broker)))
  wrongVersion.writeInt16BE(1, 6)
  const responded: ReadonlyArray<[bytes: Uint8Array, code: number]> = [
    [wrongMagic, RejectReason.malformed],
    [wrongVersion, RejectReason.version],
    [frameOf(FrameKey.raft, 2, new Uint8Array(40)), RejectReason.malformed],
    [frameOf(FrameKey.beat, 2, new Uint8Array(8)), RejectReason.malformed],
    [frameOf(FrameKey.hello, 0, new Uint8Array(0)), RejectReason.malformed],
    [frameOf(0, 9, Buffer.from('a produce request of a client that has the wrong port')), RejectReason.malformed],
    [frameOf(FrameKey.join, 0, Buffer.from([0xc1])), RejectReason.malformed],
    [frameOf(FrameKey.join, 0, Buffer.from([0xdd, 0xff, 0xff, 0xff, 0xff])), RejectReason.malformed],
    [frameOf(FrameKey.join, 0, encode('no object')), RejectReason.malformed],
    [frameOf(FrameKey.join, 0, encode(null)), RejectReason.malformed]
  ]
  for (const [bytes, code] of responded) {
    const peer = await RawPeer.connect(t, broker)
    peer.write(bytes)
    t.match(await peer.rejection(), { code }, Buffer.from(bytes).toString('hex', 0, 30))
  }
  const silent: Uint8Array[] = [
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    Buffer.from([0, 0, 0, 0, 1, 2, 3, 4]),
    Buffer.from([0xff, 0xff, 0xff, 0xff]),
    Buffer.from([0x00, 0x01, 0x00, 0x01]), // 64 KiB and a byte, from somebody who was not welcomed
    frameOf(FrameKey.hello, 0, new Uint8Array(0)).subarray(0, 8).fill(7, 0, 4)
  ]
  for (const bytes of silent) {
    const peer = await RawPeer.connect(t, broker)
    peer.write(bytes)
    t.equal(await peer.rejection(), undefined, Buffer.from(bytes).toString('hex', 0, 30))
  }
  t.equal(rejections(broker, 'malformed'), responded.length - 1 + silent.length)
  await until(() => broker.count(metrics.peerConnections) === 0)
  t.equal((broker.transports[0] as SocketTransport).lentBytes, 0)
  t.same(broker.crashes, [])
})

t.test('a hello that ends anywhere is no hello, and costs nothing', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const whole = Buffer.from(helloFrame(hello(broker)))
  for (let size = 0; size < whole.length; size++) {
    // Cut off by the end of the connection …
    const peer = await RawPeer.connect(t, broker)
    peer.socket.end(whole.subarray(0, size))
    t.equal(await peer.rejection(), undefined)
    if (size < 12) continue
    // … and by a length that says so.
    const other = await RawPeer.connect(t, broker)
    const cut = Buffer.from(whole.subarray(0, size))
    cut.writeInt32BE(size - 4)
    other.write(cut)
    t.match(await other.rejection(), { code: RejectReason.malformed })
  }
  t.equal(broker.count(metrics.peerLinks), 0)
  await until(() => broker.count(metrics.peerConnections) === 0)
  t.equal((broker.transports[0] as SocketTransport).lentBytes, 0)
})

t.test('peers that were welcomed and then say what is none', async t => {
  const broker = await Broker.open(t, { member: 1, limits: { frameBytesMax: 100_000 } })
  const from = 7 as MemberId
  const message = { kind: 'timeout-now', from, to: broker.member, term: 1 } as RaftMessage
  const good = raftBody(message)
  const cases: Record<string, Uint8Array> = {
    'a version that was not agreed on': frameOf(FrameKey.raft, 3, good),
    'a key that is none': frameOf(1, 2, good),
    'a beat among batches': beatFrame(2, 0, 5),
    'a group that is cut': frameOf(FrameKey.raft, 2, good.subarray(0, 19)),
    'no message': frameOf(FrameKey.raft, 2, good.subarray(0, 20)),
    'half a message': frameOf(FrameKey.raft, 2, good.subarray(0, good.length - 1)),
    'more than a message': frameOf(FrameKey.raft, 2, Buffer.concat([good, Buffer.from([0])])),
    'in the name of another': frameOf(FrameKey.raft, 2, raftBody({ ...message, from: 8 as MemberId })),
    'for another': frameOf(FrameKey.raft, 2, raftBody({ ...message, to: 8 as MemberId })),
    'no MessagePack': frameOf(FrameKey.controller, 2, Buffer.from([0xc1])),
    'MessagePack that lies': frameOf(FrameKey.controller, 2, Buffer.from([0xdd, 0x7f, 0xff, 0xff, 0xff])),
    'no message for a controller': frameOf(FrameKey.controller, 2, encode({ kind: 5 })),
    'nothing for a controller': frameOf(FrameKey.controller, 2, encode(null)),
    'a question without its group': frameOf(FrameKey.request, 2, good.subarray(0, 19)),
    'no question': frameOf(FrameKey.request, 2, good.subarray(0, 20)),
    'a question without a kind': frameOf(FrameKey.request, 2, askBody({ token: 1 })),
    'a question of nobody': frameOf(FrameKey.request, 2, askBody({ kind: 'end-claim', token: 1 }, { life: undefined })),
    'a question that waits for a text': frameOf(
      FrameKey.request,
      1,
      askBody({ kind: 'extend-job', id: 1, token: 1 }, { waitMs: 'x' })
    ),
    'no answer': frameOf(FrameKey.response, 2, encode({ life: 1, number: 1, thread: 0 })),
    'an answer to a thread below 0': frameOf(
      FrameKey.response,
      1,
      encode({ life: 1, number: 1, thread: -1, reply: { kind: 'job-done' } })
    ),
    'too large': frameOf(FrameKey.raft, 2, new Uint8Array(100_001))
  }
  for (const [name, bytes] of Object.entries(cases)) {
    const peer = await (await RawPeer.connect(t, broker)).greet(broker)
    peer.write(frameOf(FrameKey.raft, 2, good))
    peer.write(bytes)
    const rejected = await peer.rejection()
    if (name === 'too large') t.equal(rejected, undefined, name)
    else t.match(rejected, { code: RejectReason.malformed }, name)
  }
  t.equal(broker.raftOf(groupIds[0]!).length, Object.keys(cases).length, 'what came before counts')
  t.equal(broker.got('controller-in').length, 0)
  t.equal(rejections(broker, 'malformed'), Object.keys(cases).length)
  t.same(broker.crashes, [])
})

t.test('partitions get from other brokers only what they take from them, and only whole messages', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const peer = await (await RawPeer.connect(t, broker)).greet(broker)
  const job = { tube: 'x', priority: 1, delayMs: 0, ttrMs: 1000, ownId: '', body: new Uint8Array(1) }
  const extend = { kind: 'extend-job', id: 1, token: 1 }
  const rejected: ReadonlyArray<[message: object, waitMs?: number]> = [
    [{ kind: 'append', records: new Uint8Array(5) }, 10],
    [{ kind: 'raft-in', message: {} }],
    [{ kind: 'constructor' }, 10],
    [{ kind: 'jobs-put', errorCode: 0, ids: [1] }, 10],
    [{ kind: 'extend-job', id: 1 }, 10],
    [{ kind: 'extend-job', id: '1', token: 1 }, 10],
    [{ kind: 'extend-job', id: 1.5, token: 1 }, 10],
    [{ kind: 'put-jobs', jobs: [job, { ...job, tube: '' }] }, 10],
    [{ kind: 'put-jobs', jobs: [{ ...job, tube: 'é'.repeat(101) }] }, 10],
    [{ kind: 'put-jobs', jobs: [{ ...job, body: 'x' }] }, 10],
    [{ kind: 'put-jobs', jobs: [{ ...job, delayMs: NaN }] }, 10],
    [extend],
    [{ kind: 'end-claim', token: 1 }, 10],
    [{ kind: 'end-claim', token: 1, replyTo: 2, correlation: 3 }],
    [{ kind: 'end-claim', token: 1, correlation: 3 }]
  ]
  let number = 0
  for (const [message, waitMs] of rejected) {
    peer.write(frameOf(FrameKey.request, 2, askBody(message, { number: ++number, waitMs })))
  }
  peer.write(frameOf(FrameKey.request, 2, askBody({ ...extend, ofALaterVersion: 1 }, { number: ++number, waitMs: 10 })))
  await until(() => broker.got('extend-job').length > 0)
  t.equal(broker.received.filter(({ actor }) => actor === groupIds[0]).length, 1)
  t.equal(rejections(broker, 'malformed'), rejected.length)
  t.notOk(peer.closed)
  t.same(broker.crashes, [])
})

t.test('a group that is not here costs its message and nothing else', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const peer = await (await RawPeer.connect(t, broker)).greet(broker)
  const message = { kind: 'timeout-now', from: 7, to: broker.member, term: 1 } as RaftMessage
  peer.write(frameOf(FrameKey.raft, 2, raftBody(message, `${'f'.repeat(32)}-0` as RaftGroupKey)))
  peer.write(frameOf(FrameKey.raft, 2, raftBody(message, `${'a'.repeat(32)}-1` as RaftGroupKey)))
  peer.write(frameOf(FrameKey.raft, 2, raftBody(message)))
  await until(() => broker.raftOf(groupIds[0]!).length === 1)
  t.equal(broker.got('raft-in').length, 1)
  t.equal(broker.count(metrics.peerDropped, peerDropReasons.indexOf('no-group')), 2)
  t.notOk(peer.closed)
})

t.test('frames cut at every place, and bytes that were changed, end a connection and never the broker', async t => {
  const [broker, other] = await openPair(t)
  const random = seededRandom(4)
  const frames = Buffer.concat([
    ...oneOfEachKind().map(message =>
      frameOf(FrameKey.raft, 2, raftBody({ ...message, from: 7, to: 1 } as RaftMessage))
    ),
    frameOf(FrameKey.controller, 2, encode({ kind: 'x' }))
  ])
  const before = broker.got('raft-in').length
  for (let cut = 0; cut < frames.length; cut += 1 + random.uint32() % 7) {
    const peer = await (await RawPeer.connect(t, broker)).greet(broker)
    peer.socket.end(frames.subarray(0, cut))
    await once(peer.socket, 'close')
  }
  t.ok(broker.got('raft-in').length > before, 'what was whole has arrived')
  for (let run = 0; run < 200; run++) {
    const peer = await (await RawPeer.connect(t, broker)).greet(broker)
    const bytes = Buffer.from(frames)
    for (let i = 0; i < 3; i++) bytes[random.uint32() % bytes.length] = random.uint32()
    peer.socket.end(bytes)
    await once(peer.socket, 'close')
  }
  await until(() => broker.count(metrics.peerConnections) === 2)
  t.equal((broker.transports[0] as SocketTransport).lentBytes, 0)
  other.raft({ kind: 'timeout-now', to: broker.member, term: 99 as Term })
  await until(() => broker.raftOf(groupIds[0]!).some(({ from, term }) => from === 2 && term === 99))
  t.same(broker.crashes, [])
})

t.test('beats are answered with who this is, and nothing but beats', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const peer = await (await RawPeer.connect(t, broker)).greet(broker, { purpose: Purpose.beat })
  peer.write(beatFrame(2, 31, 5))
  const { key, correlation, body } = await peer.frame()
  t.same([key, correlation, Number(body.readBigInt64BE(0))], [FrameKey.beat, 31, 1000])
  peer.write(frameOf(FrameKey.raft, 2, raftBody({ kind: 'timeout-now', from: 7, to: 1, term: 1 } as RaftMessage)))
  t.match(await peer.rejection(), { code: RejectReason.malformed })
  t.equal(broker.got('raft-in').length, 0)
})

t.test('a peer that never reads the responses to beats is disconnected', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const peer = await (await RawPeer.connect(t, broker)).greet(broker, { purpose: Purpose.beat })
  peer.socket.pause()
  const beats = Buffer.concat(Array.from({ length: 10_000 }, () => beatFrame(2, 0, 5)))
  while (broker.count(metrics.peerConnections) === 1) {
    peer.write(beats)
    await new Promise(resolve => setTimeout(resolve, 1))
  }
  t.same(broker.crashes, [])
})

t.test('more connections than there may be are refused', async t => {
  const broker = await Broker.open(t, { member: 1, limits: { connectionsMax: 3 } })
  const peers = await Promise.all([1, 2, 3].map(async () => await RawPeer.connect(t, broker)))
  await until(() => broker.count(metrics.peerConnections) === 3)
  const fourth = await RawPeer.connect(t, broker)
  t.match(await fourth.rejection(), { code: RejectReason.full })
  peers[0]!.socket.destroy()
  await until(() => broker.count(metrics.peerConnections) === 2)
  await (await RawPeer.connect(t, broker)).greet(broker)
})

t.test('a thread of a peer that connects anew takes the place of its connection before', async t => {
  const broker = await Broker.open(t, { member: 1 })
  const first = await (await RawPeer.connect(t, broker)).greet(broker)
  const others = await Promise.all(
    [{ thread: 1 }, { from: 8 as MemberId }, { purpose: Purpose.beat }].map(async changes =>
      await (await RawPeer.connect(t, broker)).greet(broker, changes)
    )
  )
  await first.greet(broker)
  const unused = await (await RawPeer.connect(t, broker)).greet(broker)
  const second = await (await RawPeer.connect(t, broker)).greet(broker)
  await unused.until(() => unused.closed)
  await first.greet(broker)
  t.notOk(first.closed, 'a hello alone replaces only a connection that is not in use')
  await second.greet(broker)
  await first.until(() => first.closed)
  // A way there and back, so that what was to be closed is.
  others.at(-1)!.write(beatFrame(2, 0, 5))
  await others.at(-1)!.frame()
  t.equal(broker.count(metrics.peerConnections), 4)
  t.notOk([second, ...others].some(({ closed }) => closed))
})
