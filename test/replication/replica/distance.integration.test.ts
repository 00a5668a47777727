/** A follower that is far away or has a slow disk is caught up, and one that falls further behind is not. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import { ThreadLinks } from '../../../src/replication/replica/pacing/thread-links.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import { ValuesCluster } from './values.ts'

const far = 3 as MemberId
const lagMsMax = 8000

async function open (initial: readonly number[]) {
  const clock = { monotonicMs: () => cluster.scheduler.clock.monotonicMs(), wallMs: () => 0 }
  const cluster: ValuesCluster = new ValuesCluster({
    initial,
    timing: { lagMsMax },
    limits: { messageBytesMax: 1 << 20, inflightBytesMax: 4 << 20 },
    links: new ThreadLinks(clock, 50)
  })
  // Comparing all values after every message would take most of the time.
  cluster.watch = () => {}
  await cluster.append(1)
  const leader = cluster.leader!
  /** Writes 25 batches a second, and returns whether the far replica was in sync after each. */
  const write = async (ms: number): Promise<boolean[]> => {
    const states = []
    for (let at = 0; at < ms; at += 40) {
      cluster.propose(1, 1000)
      await cluster.run(40)
      states.push(leader.replica.inSync().includes(far))
    }
    return states
  }
  const restart = async (): Promise<void> => {
    await cluster.at(far).stop()
    cluster.tellPeers(far, false)
    await write(400)
    cluster.at(far).start()
    cluster.tellPeers(far, true)
  }
  return { cluster, leader, write, restart }
}

const distances: Record<string, (message: RaftMessage) => number> = {
  '250 ms away': ({ from, to }) => from === far || to === far ? 125 : 1,
  'a second away': ({ from, to }) => from === far || to === far ? 500 : 1,
  'with a sync of 700 ms': ({ kind, from }) => kind === 'entries-appended' && from === far ? 700 : 1
}
for (const [name, delayMs] of Object.entries(distances)) {
  t.test(`under load, a follower ${name} becomes ready, and stays in sync`, async t => {
    const { cluster, write, restart } = await open([1, 2, 3])
    cluster.links.delayMs = delayMs
    await restart()
    await write(12_000)
    t.notOk(cluster.at(far).isBehind)
    t.notOk((await write(lagMsMax + 1000)).includes(false))
    await cluster.close()
  })

  t.test(`under load, a learner ${name} becomes a voter`, async t => {
    const { cluster, leader, write } = await open([1, 2])
    cluster.links.delayMs = delayMs
    cluster.add(far).start()
    cluster.act(leader, (replica, out) => replica.setTarget({ voters: [1, 2, 3] as MemberId[], learners: [] }, out))
    await write(12_000)
    t.ok(leader.replica.settled)
    await cluster.close()
  })
}

/** Returns the delays on a link to the far replica that carries this share of what is written. */
function narrow ({ scheduler: { clock } }: ValuesCluster, share: number): (message: RaftMessage) => number {
  let freeAt = 0
  return message => {
    if (message.to !== far) return message.from === far ? 125 : 1
    const batches = message.kind === 'append-entries' ? message.endOffset - message.offset : 0
    freeAt = Math.max(freeAt, clock.monotonicMs()) + 40 * batches / share
    return freeAt - clock.monotonicMs() + 125
  }
}

for (const share of [0.5, 0.9]) {
  t.test(`a follower that gets only ${share} of what is written leaves the in-sync set, and stays out`, async t => {
    const { cluster, write } = await open([1, 2, 3])
    cluster.links.delayMs = narrow(cluster, share)
    await write(lagMsMax + 4000)
    t.notOk((await write(8000)).includes(true))
    await cluster.close()
  })
}

t.test('a distant follower that has kept up leaves the in-sync set when it no longer does', async t => {
  const { cluster, write } = await open([1, 2, 3])
  cluster.links.delayMs = narrow(cluster, 4)
  t.notOk((await write(4000)).includes(false))
  cluster.links.delayMs = narrow(cluster, 0.3)
  t.equal((await write(lagMsMax + 2000)).at(-1), false)
  await cluster.close()
})

t.test('a follower with a full disk leaves the in-sync set early, and serves no consumers', async t => {
  const { cluster, write } = await open([1, 2, 3])
  const { disk, replica } = cluster.at(far)
  await write(400)
  t.ok(replica.servesAsFollower)
  disk.capacity = disk.usedBytes
  while (replica.log.rejection !== 'full') await write(40)
  t.same([(await write(3000)).at(-1), replica.servesAsFollower], [false, false])
  disk.capacity = Infinity
  t.same([(await write(6000)).at(-1), replica.servesAsFollower], [true, true])
  await cluster.close()
})
