/** The links of two processes that say hello as the same member. */
import t, { type Test } from 'tap'
import { patienceMsMax, sweepMs } from '../../../src/net/peers/liveness.ts'
import { Peers } from '../../../src/net/peers/peers.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { override } from '../../sim/mutations/mutation.ts'
import { MemoryNetwork } from './memory-network.ts'
import { Broker, type BrokerOptions, groupIds } from './peer-kit.ts'

const incarnations = { peer: 1000, original: 2000, second: 2 ** 32 - 1 }

/** @param starting  the brokers that greet as version 0.7.0 does until it has read its log */
async function setUp (t: Test, proof: string | undefined, ...starting: Array<keyof typeof incarnations>) {
  const untold = new Set<number | undefined>(starting.map(name => incarnations[name]))
  t.teardown(override(Peers.prototype, 'hello', truth =>
    function (this: Peers, address, purpose) {
      const { incarnation, features, ...hello } = truth.call(this, address, purpose)
      return { ...hello, versionMax: 2, ...!untold.has(incarnation) && { incarnation } }
    }))
  const scheduler = new VirtualScheduler()
  const network = new MemoryNetwork(scheduler)
  const open = async (port: number, options: BrokerOptions): Promise<Broker> =>
    await Broker.open(t, { port, scheduler, transport: network.transport(port), ...options })
  const peer = await open(1, { member: 1, findOriginal: async () => proof })
  const [original, second] = [
    await open(2, { member: 2 }),
    await open(3, { member: 2, incarnation: incarnations.second })
  ]
  peer.know(original)
  original.know(peer)
  await scheduler.advance(sweepMs)
  /** Returns the senders whose Raft message arrives. */
  const heard = async (): Promise<string[]> => {
    second.know(peer)
    await scheduler.advance(2 * sweepMs)
    peer.received.length = 0
    original.raft({ kind: 'timeout-now', to: peer.member })
    second.raft({ kind: 'voted', to: peer.member })
    await scheduler.advance(10)
    return peer.raftOf(groupIds[0]!).map(({ kind }) => kind === 'voted' ? 'second' : 'original')
  }
  return { scheduler, network, peer, original, second, heard, untold }
}

t.test('a second process is ignored, but not rejected, until it responds at the address of its member', async t => {
  const { peer, original, second, heard } = await setUp(t, undefined)
  t.same(await heard(), ['original'])
  t.same(original.said(/link to a peer ended/), [], 'it replaces no connection')
  t.same(second.got('twin-rejected'), [])
  peer.know(second)
  t.same(await heard(), ['second'])
})

t.test('a proven duplicate learns the reason, and its original notices nothing', async t => {
  const { peer, original, second, heard } = await setUp(t, 'a copy')
  t.same(await heard(), ['original'])
  t.match(peer.said(/rejected \(twin\)/)[0]?.text, 'the remote process, not this broker, was told: "a copy"')
  t.equal(second.got('twin-rejected')[0]?.reason, 'a copy')
  t.same(original.said(/link to a peer ended/), [])
})

t.test('a peer reads its log while links are open, and the original has yet to', async t => {
  const { scheduler, original, second, heard, untold } = await setUp(t, 'a copy', 'peer', 'original')
  untold.delete(incarnations.peer)
  await scheduler.advance(2 * sweepMs)
  t.same(await heard(), ['original'])
  t.equal(second.got('twin-rejected')[0]?.reason, 'a copy')
  t.same(original.said(/link to a peer ended/), [])
})

t.test('a process whose link opened before it had read its log loses its place', async t => {
  const { peer, original, second, heard, untold } = await setUp(t, 'a copy', 'peer', 'original')
  untold.clear()
  peer.know(second)
  t.same(await heard(), ['second'])
  t.equal(original.got('twin-rejected')[0]?.reason, 'a copy')
})

for (const behind of ['peer', 'second'] as const) {
  t.test(`no link is rejected while the ${behind} broker has not read its log`, async t => {
    const story = await setUp(t, 'a copy', behind)
    await story.heard()
    t.same(story.second.got('twin-rejected'), [])
  })
}

/** Enough to give up a dead connection, and then its process. */
const outageMs = 4 * patienceMsMax

t.test('a broker restarts where its peer cannot dial it, and is heard unless the former process returns', async t => {
  const { scheduler, network, peer, original, heard } = await setUp(t, undefined)
  network.cutOff(peer.port, original.port)
  await scheduler.advance(outageMs)
  t.same(await heard(), ['second'])
  network.cut.clear()
  await scheduler.advance(outageMs)
  t.same(await heard(), ['original'])
})

t.test('a second process stays ignored while the peer cannot dial the original, but gets its hellos', async t => {
  const { scheduler, network, peer, original, heard } = await setUp(t, undefined)
  network.cut.add(`${peer.port}>${original.port}`)
  await scheduler.advance(outageMs)
  t.same(await heard(), [], 'the original gets no welcome, so its link carries nothing')
})

t.test('a second process stays ignored while the machine of a paused original accepts connections', async t => {
  const { scheduler, network, peer, original, heard } = await setUp(t, undefined)
  network.cut.add(`${original.port}>${peer.port}`)
  await scheduler.advance(outageMs)
  t.same(await heard(), [])
})
