/** The sequences that the archive's scenarios play. After each, the archive must come to rest, and is read in full. */
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { sizeOf } from '../../../src/storage/objects/objects.ts'
import { compactedTimeoutMs } from '../clients/compacted.ts'
import { transactional } from '../clients/transaction-batches.ts'
import { entryAt, indexAt, type ReplicaView } from '../group-view.ts'
import { ShareTeam } from '../groups/share-team.ts'
import { visibleEndOf, visibleIn } from '../offset-view.ts'
import { dataDir, type SimBroker } from '../sim-broker.ts'
import { cacheSlots, secondClearingMs } from './archive-tuning.ts'
import { type Hold, placeOf } from './bucket.ts'
import { uploadOf } from './history.ts'
import { nextOf, runningReplicas, type TieredTopic } from './tiered-topic.ts'

/** Long enough for several checks of the local retention, and for the snapshots that they wait for. */
const retainedMs = 3000

function expect ({ stage }: TieredTopic, holds: boolean, what: string): void {
  if (!holds) stage.world.violate('DrillOutcome', `it is not true that ${what}`)
}

const followerOf = ({ stage }: TieredTopic): SimBroker => stage.brokers.find(broker => broker !== stage.leader)!
const replicaOn = ({ history }: TieredTopic, { number }: SimBroker): ReplicaView => history.group.replicas.get(number)!
const holdPuts = ({ judge }: TieredTopic, { number }: SimBroker, limit?: number): Hold =>
  judge.bucket.hold((method, _name, broker) => method === 'put' && broker === number, limit)
const untilHeld = (topic: TieredTopic, hold: Hold) => topic.until('a request is held', () => hold.names.length > 0)

/** Writes batches, and waits until only the archive has them. */
async function archive (topic: TieredTopic, batches = 6): Promise<void> {
  await topic.write(batches)
  await topic.untilCold()
}

/** Writes a few batches, and waits until the leader's upload of them stands still. */
async function stallUpload (topic: TieredTopic, limit?: number): Promise<Hold> {
  const hold = holdPuts(topic, topic.stage.leader, limit)
  await topic.write(3)
  await untilHeld(topic, hold)
  return hold
}

/** Lets the first leader settle, which may still hand over to the preferred one. */
async function settledLeader (topic: TieredTopic): Promise<SimBroker> {
  await archive(topic, 3)
  return topic.stage.leader
}

/** Writes a transaction's batches among others, and waits for a while. @returns the function that aborts it */
export async function leaveOpen (topic: TieredTopic, batches: number): Promise<() => Promise<unknown>> {
  const caller = topic.connect('transactor')
  const transactionalId = caller.name
  const wish = { transactionalId, transactionTimeoutMs: compactedTimeoutMs }
  const producer = await caller.insist('transaction', initProducerId, 5, wish)
  for (let index = 0; index < batches; index++) {
    const request = topic.produceRequest(0, { ...producer, baseSequence: 3 * index, attributes: transactional })
    await caller.insist(0, produce, 12, { ...request, transactionalId })
    await topic.write(2)
  }
  await topic.stage.sleep(1500)
  return () => caller.insist('transaction', endTxn, 5, { ...producer, transactionalId, committed: false })
}

// ---- uploads and leaders

export async function deposedUploader (topic: TieredTopic): Promise<void> {
  await settledLeader(topic)
  const hold = await stallUpload(topic)
  await topic.stage.handOver(followerOf(topic))
  await topic.until('the new leader has uploaded', () => topic.history.rows.at(-1)!.end === topic.end)
  const { length } = topic.history.uploads
  hold.release()
  await topic.untilCold()
  await topic.until('the late object has arrived', () => topic.judge.bucket.objects.has(hold.names[0]!))
  expect(topic, topic.history.uploads.length === length, 'only one of the two uploads has an entry')
}

export async function returningUploader (topic: TieredTopic): Promise<void> {
  const [first, second] = [await settledLeader(topic), followerOf(topic)]
  const [early, late] = [await stallUpload(topic), holdPuts(topic, second)]
  await topic.stage.handOver(second)
  await untilHeld(topic, late)
  await topic.stage.handOver(first)
  late.release()
  await topic.stage.sleep(200)
  early.release()
}

/** Lets the leader append an upload's entry while it hears no follower, or while they do not hear it. */
async function uploadWhileCut (topic: TieredTopic, end: 'from' | 'to') {
  const leader = await settledLeader(topic)
  const { group } = topic.history
  const hold = await stallUpload(topic)
  const base = group.committedEnd
  topic.losesRaft = message => !message.isMetadata && message[end] === leader.number
  hold.release()
  const appended = () =>
    replicaOn(topic, leader).entries.filter(entry => entry.base >= base).map(uploadOf).find(Boolean)
  await topic.until('the leader has appended the extent', () => appended() !== undefined)
  const { index } = appended()!.row
  await topic.stage.sleep(retainedMs)
  const reconnect = topic.stage.strike('isolated', leader)
  await topic.until('another leader commits', () => group.committedEnd > base)
  topic.losesRaft = undefined
  reconnect()
  await topic.untilCold()
  return topic.history.rows.some(extent => extent.index === index)
}

export async function uncommittedUpload (topic: TieredTopic): Promise<void> {
  expect(topic, !await uploadWhileCut(topic, 'from'), 'the next leader has uploaded the messages again')
}

export async function unknownCommit (topic: TieredTopic): Promise<void> {
  expect(topic, await uploadWhileCut(topic, 'to'), 'the next leader serves the extent of the deposed one')
}

export async function outdatedLeader (topic: TieredTopic): Promise<void> {
  const { stage, judge: { bucket } } = topic
  await topic.write(6)
  await stage.sleep(1000)
  const controller = stage.leaderOf(stage.watch.groups.find(({ isMetadata }) => isMetadata))
  const outdated = stage.brokers.find(broker => broker !== controller && broker !== stage.leader)!
  const { leader } = stage
  topic.losesRaft = ({ isMetadata, to }) => isMetadata && to === outdated.number
  await topic.enable()
  await topic.until('the leader has deleted files', () => replicaOn(topic, leader).log.logStartOffset > 0)
  const names = [...bucket.objects.keys()]
  await stage.handOver(outdated)
  await stage.sleep(retainedMs)
  expect(topic, replicaOn(topic, outdated).log.config.archive?.isEnabled !== true, 'its settings are outdated')
  expect(topic, names.every(name => bucket.objects.has(name)), 'all objects remain')
  topic.losesRaft = undefined
}

export async function hungUpload (topic: TieredTopic): Promise<void> {
  const { stage, history } = topic
  await archive(topic)
  const { end } = topic
  await stallUpload(topic, 1)
  await topic.write(6, 1)
  await topic.untilCold(1)
  await Promise.all([topic.readAll(0), topic.readAll(1)])
  expect(topic, history.rows.at(-1)!.end === end, 'the other work has ended while the upload hangs')
  await topic.until('a metric shows the backlog', () => stage.leader.metric(metrics.archiveBacklogBytes) > 0)
}

// ---- local files

export async function unevenSegments (topic: TieredTopic): Promise<void> {
  const { stage } = topic
  const [leader, late] = [await settledLeader(topic), followerOf(topic)]
  const hold = topic.judge.bucket.hold(method => method === 'put')
  const restart = stage.strike('kill', late)
  for (let left = 3; left > 0; left--) await topic.write(1).then(() => stage.sleep(1200))
  restart()
  await topic.until('the follower has caught up', () => replicaOn(topic, late).logEnd >= topic.end)
  const basesOn = (broker: SimBroker): string => String(replicaOn(topic, broker).log.segments.map(({ base }) => base))
  expect(topic, basesOn(leader) !== basesOn(late), 'the replicas have different segments')
  hold.release()
  await stage.handOver(late)
}

export async function entryInsideSegment (topic: TieredTopic): Promise<void> {
  await settledLeader(topic)
  const late = followerOf(topic)
  // The leader keeps its files, so the follower copies them and the entry at once.
  const restart = topic.stage.strike('kill', late)
  await topic.configure({ 'local.retention.ms': -2 })
  await topic.write(1)
  await topic.until('the message is uploaded', () => topic.history.rows.at(-1)!.end === topic.end)
  restart()
  await topic.until('the follower has closed a segment', () => replicaOn(topic, late).log.closedEnd >= topic.end)
  const endsAtExtent = replicaOn(topic, late).log.segments.some(({ base }) => base === topic.end)
  expect(topic, !endsAtExtent, 'that segment ends after the extent')
  await topic.enable()
}

export async function misdatedFile (topic: TieredTopic): Promise<void> {
  await settledLeader(topic)
  const abort = await leaveOpen(topic, 1)
  const end = topic.stage.strike('clock-ahead', followerOf(topic))
  await abort()
  await topic.stage.sleep(retainedMs)
  end()
  await topic.write(3)
}

export async function pausedUploads (topic: TieredTopic): Promise<void> {
  const { stage, history } = topic
  const writeWithoutUploads = async (): Promise<void> => {
    const { length } = history.uploads
    await topic.write(6)
    await stage.sleep(retainedMs)
    expect(topic, history.uploads.length === length, 'nothing is uploaded')
  }
  for (let left = 2; left > 0; left--) {
    const end = stage.strike('store-refuses-writes', stage.leader)
    await writeWithoutUploads()
    end()
    await topic.untilCold()
  }
  await topic.pause()
  await writeWithoutUploads()
  await topic.enable()
}

export async function lyingStore (topic: TieredTopic): Promise<void> {
  const { stage } = topic
  await archive(topic)
  for (const fault of ['store-drops-writes', 'store-changes-writes', 'store-changes-reads', 'store-hides-objects']) {
    const end = stage.strike(fault, stage.leader)
    await topic.write(6)
    await Promise.all([topic.readAll(), stage.sleep(retainedMs).then(end)])
    await topic.untilCold()
  }
}

// ---- restarts

export async function powerCuts (topic: TieredTopic): Promise<void> {
  const { stage } = topic
  const broker = stage.leader
  for (let left = 3; left > 0; left--) {
    // The chunks are in the store, and the entry is about to be written.
    const hold = topic.judge.bucket.hold((method, name) =>
      method === 'get' && name.endsWith('.json') && !topic.history.rows.some(({ index }) => name.endsWith(index))
    )
    await topic.write(3)
    await untilHeld(topic, hold)
    hold.release()
    await topic.admin.pause(3)
    stage.strike('crash', broker)()
    // A snapshot covers the segments before their upload ends, so only the entry has their extent when they are
    // deleted.
    const stalled = await stallUpload(topic)
    await stage.sleep(retainedMs)
    const before = stage.world.noted('start-moved', broker.number)
    stalled.release()
    await topic.until('files are deleted', () => stage.world.noted('start-moved', broker.number) > before)
    stage.strike('crash', broker)()
  }
  await topic.write(1)
}

export async function restartedReplica (topic: TieredTopic): Promise<void> {
  const { stage, name } = topic
  const member = topic.connect('member')
  await archive(topic)
  const partitions = [{ index: 0, committedOffset: 4, committedMetadata: '' }]
  const commit = { groupId: member.name, generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name, partitions }] }
  await member.insist('group', offsetCommit, 8, commit)
  // The start must not depend on the store.
  const end = stage.strike('store-down', stage.leader)
  stage.strike('kill', stage.leader)()
  const starts = await Promise.all(
    Array.from({ length: 10 }, () => topic.offsetAt(offsetQuery.earliest, 0, 0, topic.connect('asker')))
  )
  expect(topic, starts.every(start => start === 0), "the first responses name the archive's start")
  end()
  const groups = [{ groupId: member.name, topics: [{ name, partitionIndexes: [0] }] }]
  const response = await member.insist('group', offsetFetch, 9, { groups })
  const { committedOffset } = response.groups[0]!.topics[0]!.partitions[0]!
  expect(topic, committedOffset === 4, 'the group has kept its offset')
  await topic.readAll(0, committedOffset)
}

export async function folderPutBack (topic: TieredTopic): Promise<void> {
  const { stage, history, judge: { bucket } } = topic
  const { group } = history
  const broker = stage.leader
  await archive(topic)
  const [{ end: removedEnd }, [removed]] = [topic, history.rows]
  await archive(topic)
  await stage.sleep(retainedMs)
  const { log: { directory }, logEnd } = replicaOn(topic, broker)
  const copies = [...broker.disk.sizes.keys()].filter(path => path.startsWith(`${directory}/`))
    .map(path => ({ path, bytes: broker.disk.peek(path) }))
  await topic.deleteBefore(removedEnd)
  await topic.until('the objects are removed', () => !bucket.objects.has(bucket.names.get(removed!.index)!))
  await new Promise<void>(resolve => broker.stop(resolve))
  await broker.disk.removeFolder(directory)
  await broker.disk.makeFolder(directory)
  for (const { path, bytes } of copies) broker.disk.poke(path, bytes)
  group.committed.length = group.committedIn.length = indexAt(group.committed, logEnd)
  broker.start()
  await topic.readAll(0, removedEnd)
  topic.admin.client.patienceMs = Infinity
  expect(topic, await topic.offsetAt(offsetQuery.earliest) === 0, 'the older extents are back')
  expect(topic, (await topic.fetch(0))?.errorCode === ErrorCode.KAFKA_STORAGE_ERROR, 'a removed object fails loudly')
  expect(topic, await topic.deleteBefore(removedEnd), 'the start can pass it')
}

// ---- the start and the removal of objects

export async function manyLeaders (topic: TieredTopic): Promise<void> {
  const { stage, history } = topic
  await topic.configure({ 'local.retention.ms': -2 })
  while (sizeOf(history.group.committed) < 0.7 * history.topic.retentionBytes) await topic.write(1)
  await topic.until('all is uploaded', () => history.rows.at(-1)?.end === topic.end)
  for (let left = 10; left > 0; left--) {
    await stage.handOver(stage.brokers[stage.leader.number % stage.brokers.length]!)
    await stage.sleep(600)
  }
  expect(topic, runningReplicas(history.group).every(({ log }) => log.logStartOffset === 0), 'all is still local')
  expect(topic, await topic.offsetAt(offsetQuery.earliest) === 0, 'the start has not moved')
  await topic.enable()
}

export const expiryDuring = (fault: string) => async (topic: TieredTopic): Promise<void> => {
  const { stage, history } = topic
  await archive(topic)
  expect(topic, history.rows.length > 0, 'there are extents')
  const end = stage.strike(fault, stage.leader)
  await topic.write(6)
  const expiredEnd = topic.end
  const isExpired = (): boolean => runningReplicas(history.group).every(({ log }) => log.firstOffset >= expiredEnd)
  while (!isExpired()) await topic.write(1).then(() => stage.sleep(1000))
  expect(topic, history.rows.length === 0, 'the extents have expired')
  end()
}

export async function startInsideBatch (topic: TieredTopic): Promise<void> {
  const { history, judge: { bucket } } = topic
  await archive(topic)
  await archive(topic)
  const searchAround = async (move: () => Promise<number>): Promise<void> => {
    const hold = bucket.hold(method => method === 'remove')
    const start = await move()
    await untilHeld(topic, hold)
    for (const isolationLevel of [0, 1, 0]) {
      expect(topic, await topic.offsetAt(0, 0, isolationLevel) === start, `a search finds the first message, ${start}`)
      hold.release()
    }
  }
  await searchAround(async () => {
    const start = visibleIn(history.group, 0, Infinity)[7]!.base + 1
    await topic.deleteBefore(start)
    return start
  })
  const { end } = topic
  await topic.stage.sleep(history.topic.retentionMs / 2)
  await archive(topic)
  await searchAround(async () => {
    await topic.until('the extents expire', () => history.start >= end)
    return visibleIn(history.group, end, Infinity)[0]!.base
  })
}

export async function startAfterGap (topic: TieredTopic): Promise<void> {
  const { stage, history } = topic
  await archive(topic)
  const { end } = topic
  await archive(topic)
  const [next, later] = visibleIn(history.group, end, Infinity)
  await topic.deleteBefore(next!.base)
  expect(topic, next!.base > end && history.start === end, 'the start stays before the gap')
  const endFault = stage.strike('store-down', stage.leader)
  stage.strike('kill', stage.leader)()
  while (!await topic.deleteBefore(later!.base + 1));
  endFault()
}

export async function recreatedTopic (topic: TieredTopic): Promise<void> {
  const { stage, judge: { bucket } } = topic
  await archive(topic)
  const names = [...bucket.names.values()]
  const hold = await stallUpload(topic, 1)
  await topic.delete()
  await topic.create(1)
  await Promise.all([topic.admin.refresh(), stage.admin.refresh()])
  await topic.until('the folder is cleared', () => !names.some(name => bucket.objects.has(name)))
  hold.release()
  await topic.until('the late object has arrived', () => bucket.objects.has(hold.names[0]!))
  await archive(topic)
  await topic.until('the second clearing has removed it', () => !bucket.objects.has(hold.names[0]!))
}

export async function secondGeneration (topic: TieredTopic): Promise<void> {
  const { bucket } = topic.judge
  await archive(topic)
  // A restored cluster has the same names in its own folder.
  for (const name of bucket.names.values()) {
    bucket.objects.set(name.replace(placeOf(name)!.cluster, '$&-restored'), bucket.objects.get(name)!)
  }
  await topic.deleteBefore(topic.history.rows[0]!.end)
  await archive(topic)
  await topic.disable()
  await topic.enable()
  await archive(topic)
  await topic.stage.sleep(secondClearingMs)
}

// ---- readers

export async function abortAcrossTiers (topic: TieredTopic): Promise<void> {
  const { history } = topic
  await topic.configure({ 'local.retention.ms': -2, 'local.retention.bytes': 1, 'segment.ms': 3_600_000 })
  const abort = await leaveOpen(topic, 4)
  await abort()
  const [first] = visibleIn(history.group, 0, Infinity)
  const startOf = ({ log }: ReplicaView): number => log.logStartOffset
  await topic.until(
    'its first batch is cold',
    () => runningReplicas(history.group).every(one => startOf(one) >= first!.end)
  )
  await topic.readAll()
  await topic.replace(followerOf(topic))
  await topic.readAll()
  await topic.enable()
}

export async function repairAfterRead (topic: TieredTopic): Promise<void> {
  const { stage, history, judge: { copies } } = topic
  await archive(topic)
  copies.lose(history, copies.objectsOf(history)[0]!)
  // The reader leaves before the repair has ended.
  const hold = holdPuts(topic, stage.leader)
  await topic.fetch(0)
  await stage.sleep(retainedMs)
  hold.release()
  await topic.until('the index is rebuilt', () => copies.missing === undefined)
  await topic.until('the problem is over', () => stage.leader.metric(metrics.archiveProblems) === 0)
}

export async function epochInArchive (topic: TieredTopic): Promise<void> {
  const { stage, admin, name } = topic
  await archive(topic)
  const fetchOffset = nextOf((await topic.fetch(0))!)!
  const epoch = entryAt(topic.history.group.committed, fetchOffset - 1)!.term
  for (let left = 2; left > 0; left--) {
    await stage.handOver(followerOf(topic))
    await archive(topic, 3)
    await admin.insist(0, offsetForLeaderEpoch, 4, {
      topics: [{ name, partitions: [{ index: 0, leaderEpoch: epoch }] }]
    })
    const topics = [{ name, partitions: [{ index: 0, fetchOffset, lastFetchedEpoch: epoch, partitionMaxBytes: 1 }] }]
    await admin.insist(0, fetch, 12, { maxWaitMs: 0, minBytes: 1, maxBytes: 1, topics })
  }
}

export async function coldBesideLive (topic: TieredTopic): Promise<void> {
  const { stage, name, judge: { bucket } } = topic
  const { partitions, leader, shape } = stage
  const cold = partitions.slice(1)
  for (const index of cold) await topic.write(5, index)
  for (const index of cold) await topic.untilCold(index)
  await topic.configure({ 'local.retention.ms': -2 })
  const positions = partitions.map(index => ({ index, fetchOffset: 0, partitionMaxBytes: 500 }))
  const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 1 << 20, topics: [{ name, partitions: positions }] }
  const consumer = topic.connect('consumer')
  const poll = async (): Promise<void> => {
    const [response] = await Promise.all([
      consumer.insist(0, fetch, 12, request),
      stage.sleep(20).then(() => topic.write(1))
    ])
    for (const reply of response.topics[0]!.partitions) {
      positions[reply.index]!.fetchOffset = nextOf(reply) ?? positions[reply.index]!.fetchOffset
    }
    const files = [...leader.disk.sizes].filter(([path]) => path.startsWith(`${dataDir}/meta/cold/`))
    const bytes = files.reduce((sum, [, size]) => sum + size, 0)
    // Evicted files are removed in the background.
    expect(topic, bytes <= 2 * cacheSlots * shape.archive!.chunkBytes, `the cache is bounded, with ${bytes} bytes`)
  }
  const hold = bucket.hold((method, name) => method === 'get' && placeOf(name)!.partition > 0)
  await consumer.refresh()
  for (let left = 5; left > 0; left--) {
    const untilMs = consumer.nowMs + request.maxWaitMs
    await poll()
    expect(topic, positions[0]!.fetchOffset === topic.end && consumer.nowMs < untilMs, 'live messages come at once')
  }
  hold.release()
  const behind = () => cold.filter(index => positions[index]!.fetchOffset < visibleEndOf(stage.logOf(index)!, Infinity))
  for (let left = 100; left > 0 && behind().length > 0; left--) await poll()
  expect(topic, behind().length === 0, `the partitions ${behind().join(', ')} advance`)
  await topic.enable()
}

export async function sharedEvictions (topic: TieredTopic): Promise<void> {
  const { stage, judge: { bucket } } = topic
  const { partitions, leader } = stage
  for (const index of partitions) await topic.write(5, index)
  for (const index of partitions) await topic.untilCold(index)
  const team = new ShareTeam(stage)
  await team.prepare()
  const hold = bucket.hold(method => method === 'get')
  const waiting = new Set(partitions)
  const reads = partitions.map(async index => {
    const consumer = await team.join()
    while ((await consumer.fetch(leader, [index])).length === 0);
    waiting.delete(index)
    await consumer.close()
  })
  // Meanwhile, the pause between a partition's attempts grows beyond the time that an unread chunk stays in the cache.
  await stage.sleep(4000)
  hold.release()
  await topic.until('every partition has delivered a record', () => waiting.size === 0)
  await Promise.all(reads)
}
