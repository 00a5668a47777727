/** The links of two processes that say hello as the same member. */
import t, { type Test } from 'tap'
import { sweepMs } from '../../../src/net/peers/liveness.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { MemoryNetwork } from './memory-network.ts'
import { Broker, type BrokerOptions, groupIds } from './peer-kit.ts'

async function setUp (t: Test, proof: string | undefined) {
  const scheduler = new VirtualScheduler()
  const network = new MemoryNetwork(scheduler)
  const open = async (port: number, options: BrokerOptions): Promise<Broker> =>
    await Broker.open(t, { port, scheduler, transport: network.transport(port), ...options })
  const peer = await open(1, { member: 1, findOriginal: async () => proof })
  const [original, second] = [await open(2, { member: 2 }), await open(3, { member: 2, incarnation: 2 ** 32 - 1 })]
  peer.know(original)
  original.know(peer)
  await scheduler.advance(sweepMs)
  second.know(peer)
  /** Returns the senders whose Raft message arrives. */
  const heard = async (): Promise<string[]> => {
    await scheduler.advance(2 * sweepMs)
    peer.received.length = 0
    original.raft({ kind: 'timeout-now', to: peer.member })
    second.raft({ kind: 'voted', to: peer.member })
    await scheduler.advance(10)
    return peer.raftOf(groupIds[0]!).map(({ kind }) => kind === 'voted' ? 'second' : 'original')
  }
  return { peer, original, second, heard }
}

t.test('a second process is ignored, but not rejected, until it responds at the address of its member', async t => {
  const { peer, original, second, heard } = await setUp(t, undefined)
  t.same(await heard(), ['original'])
  t.same(original.said(/link to a peer ended/), [], 'it replaces no connection')
  t.same(second.got('twin-rejected'), [])
  peer.know(second)
  t.same(await heard(), ['second'])
})

t.test('a proven twin learns the reason, and its original notices nothing', async t => {
  const { original, second, heard } = await setUp(t, 'a copy')
  t.same(await heard(), ['original'])
  t.equal(second.got('twin-rejected')[0]?.reason, 'a copy')
  t.same(original.said(/link to a peer ended/), [])
})
