/** How much a leader sends in one round trip. A batch of the kit has 100 bytes. */
import t from 'tap'
import type { MemberId, Offset } from '../../../src/base/ids.ts'
import { Inflights } from '../../../src/replication/raft/inflights.ts'
import { ThreadLinks } from '../../../src/replication/replica/pacing/thread-links.ts'
import { Group, unlimitedLinks } from './kit.ts'

const mib = 2 ** 20

const cases = [
  ['large messages fill the window of bytes', 150, true, 8],
  ['small messages stay at two', 1000, true, 2],
  ['large messages stay at two on a busy link', 150, false, 2]
] as const
for (const [name, messageBytesMax, hasCapacity, count] of cases) {
  t.test(name, async t => {
    const limits = { inflightBytesMax: 800, inflightMessagesMax: 2, messageBytesMax }
    const window = { hasCapacity: () => hasCapacity, sending: () => 0, acknowledged: () => {} }
    const group = new Group([1, 2], { limits, links: { ...unlimitedLinks, windowTo: () => window } })
    group.elect(1).propose('first')
    group.settle()
    for (let i = 0; i < 20; i++) group.at(1).propose(`${i}`)
    group.settle(({ kind }) => kind !== 'entries-appended')
    t.equal(group.at(2).log.endOffset, 1 + count)
    group.run(20)
    t.equal(group.at(1).raft.highWatermark, 21, 'although the acknowledgements were lost')
    t.equal(group.at(1).raft.leading!.progress.get(2 as MemberId)!.inflights.bytes, 0)
  })
}

const limits = { inflightBytesMax: 12 * mib, inflightMessagesMax: 2, messageBytesMax: mib }

t.test('the groups of a thread share the capacity of a link', async t => {
  let nowMs = 0
  const links = new ThreadLinks({ monotonicMs: () => nowMs, wallMs: () => 0 }, 50)
  const fill = (to = 2): Inflights => {
    const inflights = new Inflights(limits, links.windowTo(to as MemberId))
    while (!inflights.full) inflights.add(inflights.count + 1 as Offset, mib)
    return inflights
  }
  const first = fill()
  t.same([first.count, fill().count, fill(3).count], [12, 2, 12])
  first.freeUpTo(7 as Offset)
  t.equal(fill().count, 5, 'acknowledgements free capacity')
  nowMs += 60_000
  t.equal(fill().count, 12, 'and so do groups that no longer lead')
})

t.test('small batches follow two small messages once they fill a large one', async t => {
  const links = new ThreadLinks({ monotonicMs: () => 0, wallMs: () => 0 }, 50)
  const inflights = new Inflights(limits, links.windowTo(2 as MemberId))
  const sizes = []
  for (let batch = 1; batch <= 9; batch++) {
    inflights.backlogBytes += mib / 4
    if (inflights.full) continue
    sizes.push(inflights.backlogBytes / mib)
    inflights.add(batch as Offset, inflights.backlogBytes)
  }
  t.same(sizes, [0.25, 0.25, 0.75, 0.75])
})

t.test('the window fills a distant link, and builds no queue on a slow one', async t => {
  let nowMs = 0
  const links = new ThreadLinks({ monotonicMs: () => nowMs, wallMs: () => 0 }, 50)
  /** Sends 100 messages, and returns the most that were in flight during the second half. */
  const stream = (roundTripMs: number, msPerMessage: number): number => {
    const inflights = new Inflights(limits, links.windowTo(2 as MemberId))
    const leftAt: number[] = []
    let most = 0
    for (let done = 0; done < 100; inflights.freeUpTo(++done as Offset)) {
      while (leftAt.length < 100 && !inflights.full) {
        inflights.add(leftAt.push(Math.max(nowMs, leftAt.at(-1) ?? 0) + msPerMessage) as Offset, mib)
      }
      if (done >= 50) most = Math.max(most, inflights.count)
      nowMs = leftAt[done]! + roundTripMs
    }
    return most
  }
  t.same([stream(60, 2), stream(1500, 2), stream(1, 200), stream(60, 2)], [12, 12, 2, 12])
})

t.test('a message is large above half the limit, and at most 32 of those are not counted', async t => {
  const window = { hasCapacity: () => true, sending: () => 0, acknowledged: () => {} }
  const capacity = (bytes: number): number => {
    const inflights = new Inflights({ ...limits, messageBytesMax: 100 }, window)
    while (!inflights.full) inflights.add(inflights.count + 1 as Offset, bytes)
    inflights.checkInvariants(inflights.count as Offset)
    return inflights.count
  }
  t.same([50, 51].map(capacity), [2, 34])
})

t.test('appended bytes are a backlog only for followers that are in sync, until they are sent', async t => {
  const group = new Group([1, 2, 3])
  const leader = group.elect(1)
  const { leading } = leader.raft
  const backlogs = (): number[] => [...leading!.progress.values()].map(({ inflights }) => inflights.backlogBytes)
  leader.raft.peerStatus(3 as MemberId, false)
  leading!.grew(130)
  t.same(backlogs(), [130, 0])
  leader.propose('a')
  t.same(backlogs(), [30, 0])
})

t.test('a late acknowledgement does not end a probe, and one of unsynced appends frees none of them', async t => {
  const group = new Group([1, 2])
  const leader = group.elect(1)
  const progress = leader.raft.leading!.progress.get(2 as MemberId)!
  const acknowledge = (verified: number): string => {
    const [offset, endOffset] = [verified, 0] as [Offset, Offset]
    const { term, self: to } = leader.raft
    const flags = { rejected: false, amnesia: false }
    leader.step({
      kind: 'entries-appended',
      from: progress.member,
      to,
      term,
      offset,
      endOffset,
      hintTerm: term,
      ...flags
    })
    return `${progress.state} ${progress.inflights.count}`
  }
  for (const text of 'ab') leader.propose(text)
  t.equal(acknowledge(2), 'replicate 2')
  progress.becomeProbe(2 as Offset)
  t.same([1, 2].map(acknowledge), ['probe 0', 'replicate 0'])
})
