/** The leader of a fast stream gathers batches for the followers that a commit does not need. */
import t from 'tap'
import type { MemberId } from '../../src/base/ids.ts'
import { gatheringPace } from '../../src/replica/gathering.ts'
import { ValuesCluster } from './values.ts'

t.setTimeout(600_000)

const batches = 50
const everyMs = 2
const limits = { messageBytesMax: 1 << 20, inflightBytesMax: 8 << 20 }

/** Starts a stream in a group whose members are the further from the leader, the higher their number. */
async function streaming ({ initial = [1, 2, 3], bytes = 5000, copiesMin = 0 } = {}) {
  const cluster = new ValuesCluster({ initial, poolBytes: 1 << 20, limits })
  const leader = await cluster.elected()
  leader.replica.gathering.copiesMin = copiesMin
  cluster.links.delayMs = ({ from, to }) => (from + to) / 20
  /** Returns the appends that each follower got, and the most batches that waited for their commit. */
  const stream = async (): Promise<{ sent: number[], waited: number }> => {
    const sent = initial.slice(1).map(() => 0)
    let waited = 0
    cluster.links.lose = message => {
      if (message.kind === 'append-entries' && message.batches.length > 0) sent[message.to - 2]!++
      return false
    }
    for (let i = 0; i < batches; i++) {
      cluster.propose(1, bytes)
      await cluster.run(everyMs)
      waited = Math.max(waited, leader.log.logEndOffset - leader.replica.highWatermark)
    }
    return { sent, waited }
  }
  await stream()
  await stream()
  return { cluster, leader, stream }
}

const isGathered = (messages: number): boolean => messages < batches / 3

for (
  const [name, options, gathered] of [
    ['the slower of two followers gets few messages', {}, [false, true]],
    ['five voters need two followers at once', { initial: [1, 2, 3, 4, 5] }, [false, false, true, true]],
    ['two voters need their only follower', { initial: [1, 2] }, [false]],
    ['min.insync.replicas can need both followers', { copiesMin: 3 }, [false, false]],
    ['a slow stream goes to both followers at once', { bytes: 100 }, [false, false]]
  ] satisfies Array<[string, Parameters<typeof streaming>[0], boolean[]]>
) {
  t.test(name, async t => {
    const { cluster, leader, stream } = await streaming(options)
    const { sent, waited } = await stream()
    t.same(sent.map(isGathered), gathered, `messages: ${sent.join(', ')}`)
    t.ok(waited <= 2, `no commit waits for a gathered message: ${waited}`)
    await cluster.run(gatheringPace.waitMsMax + 1)
    for (const { log } of cluster.followers) t.equal(log.logEndOffset, leader.log.logEndOffset, 'the rest follows')
    await cluster.until(() => leader.replica.quiescent, 'sleep')
    t.same([cluster.check(), cluster.crashes], [[], []])
    await cluster.close()
  })
}

t.test('the other follower takes over when the quickest one falls silent', async t => {
  const { cluster, stream } = await streaming()
  cluster.links.apart.add(2 as MemberId)
  t.ok((await stream()).waited <= gatheringPace.waitMsMax / everyMs + 2, 'commits wait for one period at most')
  const { sent, waited } = await stream()
  t.notOk(isGathered(sent[1]!))
  t.ok(waited <= 2)
  await cluster.close()
})

t.test('the followers change places when the quickest one becomes the slower', async t => {
  const { cluster, stream } = await streaming()
  cluster.links.delayMs = ({ from, to }) => from === 2 || to === 2 ? 3 : 0.2
  await stream()
  const { sent, waited } = await stream()
  t.same(sent.map(isGathered), [true, false])
  t.ok(waited <= 2)
  await cluster.close()
})

t.test('leadership can go to the follower whose batches are gathered', async t => {
  const { cluster, leader } = await streaming()
  cluster.propose(3, 5000)
  await cluster.run(1)
  t.ok(cluster.at(3).log.logEndOffset < leader.log.logEndOffset)
  cluster.act(leader, (replica, out) => replica.transfer(3 as MemberId, out))
  await cluster.run(1)
  t.ok(cluster.at(3).log.logEndOffset >= 2 * batches + 3, 'the transfer does not wait for the timer')
  await cluster.until(() => cluster.leader?.member === 3, 'the transfer')
  await cluster.even()
  t.same([cluster.check(), cluster.crashes], [[], []])
  await cluster.close()
})
