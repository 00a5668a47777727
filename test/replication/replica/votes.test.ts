/** Terms and votes reach the disk in order, even when the disk is full and some saves are retried. */
import t from 'tap'
import { tellDeleted } from '../../../src/actors/controller/group-topics.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { metadataGroupKey } from '../../../src/actors/controller/options.ts'
import type { Message } from '../../../src/base/effect.ts'
import type { ActorId, TopicId } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { borrowingDisk } from '../../../src/storage/disk/borrowing-disk.ts'
import { HardStateStore, readVotedGroups } from '../../../src/storage/disk/hard-state-store.ts'
import type { CheckTopics } from '../../../src/replication/replica/placement-messages.ts'
import { Votes } from '../../../src/replication/replica/votes.ts'
import { ActorSystem } from '../../../src/runtime/actors/actor-system.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { ValuesCluster } from './values.ts'

const votesId = 1 as ActorId
const requesterId = 2 as ActorId
const controllerId = 3 as ActorId

async function setUp (borrow: (disk: FaultyDisk) => Promise<boolean> = async () => false) {
  const scheduler = new VirtualScheduler()
  const disk = new FaultyDisk({
    random: seededRandom(1),
    schedule: (delayMs, work) => {
      scheduler.later(delayMs, work)
    },
    delayMs: () => 1
  })
  const system = new ActorSystem({ scheduler })
  const replies: Array<Record<string, unknown>> = []
  const metadata = new MetadataState([])
  metadata.apply({ kind: 'topic-created', name: 'g', id: 'g' as TopicId, partitions: 1, replicas: 1, config: {} })
  const controller = { isCurrent: true }
  const started = [
    system.start(
      votesId,
      async () =>
        new Votes(
          await HardStateStore.open(borrowingDisk(disk, '/data', () => borrow(disk)), '/data/meta'),
          controllerId
        )
    ),
    system.start(requesterId, async () => ({
      receive: message => {
        replies.push(message as unknown as Record<string, unknown>)
      }
    })),
    system.start(controllerId, async () => ({
      receive: (message, out) => tellDeleted(message as CheckTopics, metadata, done => done(controller.isCurrent, out))
    }))
  ]
  await scheduler.advance(20)
  await Promise.all(started)
  return {
    scheduler,
    disk,
    replies,
    controller,
    save: (correlation: number, term: number, vote: number, group = 'g-0') =>
      system.tell(
        votesId,
        { kind: 'save-vote', replyTo: requesterId, correlation, group, term, vote } as unknown as Message
      ),
    read: (correlation: number, group = 'g-0') =>
      system.tell(votesId, { kind: 'read-vote', replyTo: requesterId, correlation, group } as unknown as Message),
    /** What the next process finds. */
    found: async (group = 'g-0') => {
      const opening = HardStateStore.open(disk.crash(), '/data/meta')
      await scheduler.advance(50)
      return (await opening).get(group)
    }
  }
}

t.test('a vote is answered when it is on the disk, and read from then on', async t => {
  const { scheduler, replies, save, read, found } = await setUp()
  read(1)
  save(2, 5, 3)
  read(3)
  t.same(replies.map(({ correlation, term, vote }) => [correlation, term, vote]), [[1, 0, 0], [3, 0, 0]])
  await scheduler.advance(10)
  t.match(replies.at(-1), { kind: 'vote-saved', correlation: 2, term: 5, vote: 3, saved: true })
  read(4)
  t.match(replies.at(-1), { kind: 'vote-read', correlation: 4, term: 5, vote: 3 })
  t.same(await found(), { term: 5, vote: 3 })
})

t.test('votes of one group come to the disk in the order they came, those of many in one write', async t => {
  const { scheduler, disk, replies, save, found } = await setUp()
  save(1, 1, 1, 'other-0')
  const before = disk.counts.get('write') ?? 0
  for (let term = 1; term <= 20; term++) {
    save(term * 2, term, 1)
    save(term * 2 + 1, term, 2)
  }
  await scheduler.advance(20)
  t.equal(replies.filter(({ saved }) => saved).length, 41)
  t.equal(disk.counts.get('write')! - before, 1, 'behind the first, which is under way')
  t.same(await found(), { term: 20, vote: 2 })
})

t.test('a disk that fails is told of, and works again', async t => {
  const { scheduler, disk, replies, save, found } = await setUp()
  disk.fault = operation => operation === 'write' ? 'EIO' : undefined
  save(1, 1, 1)
  await scheduler.advance(10)
  t.match(replies.at(-1), { correlation: 1, saved: false })
  disk.fault = undefined
  save(2, 1, 1)
  await scheduler.advance(20)
  t.match(replies.at(-1), { correlation: 2, saved: true })
  t.same(await found(), { term: 1, vote: 1 })
})

t.test('on a full disk the reserve makes room', async t => {
  const { scheduler, disk, replies, save, found } = await setUp(async disk => {
    disk.capacity = Infinity
    return true
  })
  disk.capacity = disk.usedBytes
  save(1, 1, 1)
  await scheduler.advance(30)
  t.match(replies, [{ correlation: 1, saved: true }])
  t.same(await found(), { term: 1, vote: 1 })
})

t.test('what is tried again on a full disk never undoes what came after it', async t => {
  let spent = (): void => {}
  const reserve = new Promise<boolean>(resolve => {
    spent = () => resolve(true)
  })
  const { scheduler, disk, replies, save, found } = await setUp(async () => await reserve)
  disk.capacity = disk.usedBytes
  save(1, 5, 1)
  await scheduler.advance(10)
  t.same(replies, [], 'it waits for the reserve')
  disk.capacity = Infinity
  save(2, 6, 2)
  await scheduler.advance(20)
  spent()
  await scheduler.advance(20)
  t.match(replies, [{ correlation: 1, saved: true }, { correlation: 2, saved: true }])
  t.same(await found(), { term: 6, vote: 2 })
})

t.test('votes of deleted topics are dropped, once the metadata is known to be current', async t => {
  const { scheduler, disk, controller, save, found } = await setUp()
  const bytes = (): number => disk.peek('/data/meta/hard-state').length
  save(1, 5, 3)
  save(2, 6, 3, metadataGroupKey)
  for (let index = 0; index < 500; index++) save(3 + index, 1, 1, `deleted${index % 50}-${index}`)
  controller.isCurrent = false
  await scheduler.advance(61_000)
  t.ok(bytes() > 10_000)
  controller.isCurrent = true
  await scheduler.advance(61_000)
  t.ok(bytes() <= 4096)
  t.same([await found(), await found(metadataGroupKey)], [{ term: 5, vote: 3 }, { term: 6, vote: 3 }])
})

t.test('a replica saves a term that only its log knows, before it hears from anybody', async t => {
  const cluster = new ValuesCluster()
  t.teardown(async () => await cluster.close())
  await cluster.append(1)
  const node = cluster.followers[0]!
  const { term } = node.replica
  await node.stop()
  await cluster.within(node.disk.remove('/data/meta/hard-state'))
  cluster.links.apart.add(node.member)
  node.start()
  await cluster.run(100)
  const saved = await cluster.within(readVotedGroups(node.disk, '/data/meta'))
  t.same([...saved.values()], [{ term, vote: 0 }])
})
