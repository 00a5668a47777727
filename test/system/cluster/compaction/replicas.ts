/** Replicas miss deletions, or copy a log that is being compacted. In the end all must have the same table. */
import { sleep } from '../../../support/cluster-client.ts'
import type { Stage } from '../delayed/stage.ts'
import { TableTopic } from './table-topic.ts'

const messagesPerCycle = 5000
const changeEveryMs = 500
/** A copy takes several seconds, in which its leader is killed. */
const copiedBytes = 3_000_000
const copiedBytesPerSecond = 256 * 1024
const killsPerCopy = 2
/** A stalled machine can miss the moment for a kill. The case then repeats its cycle up to this many times. */
const extraCyclesMax = 3

const cyclesOf = (stage: Stage): number => Math.ceil(stage.options.messages / messagesPerCycle)

/**
 * A replica goes down with an open transaction in its log, and misses the abort and some deletions. While it is a
 * member, the others must keep the tombstones. In the second half it is moved off the partition, so that they purge,
 * and is assigned again before it returns with its old files.
 */
export async function stayAway (stage: Stage): Promise<string> {
  const { cluster } = stage
  await using topic = await TableTopic.create(stage, 'away', 200_000)
  const producer = topic.client.producer({ transactionalId: 'away', timeout: '5m' })
  const { brokers } = await cluster.check([])
  const ids = cluster.nodes.map(({ place }) =>
    brokers.find(({ host, port }) => host === place.host && port === place.clientPort)!.nodeId
  )
  await topic.startCompaction()
  for (let cycle = 0; cycle < cyclesOf(stage); cycle++) {
    const away = stage.below(ids.length)
    const others = [...ids.keys()].filter(index => index !== away)
    const abort = new Error('abort')
    const leave = async (): Promise<void> => {
      await topic.change()
      await topic.check(away)
      stage.faults++
      await cluster.kill(away)
    }
    await topic.transact(producer, () => leave().then(() => Promise.reject(abort))).catch((error: unknown) => {
      if (error !== abort) throw error
    })
    await topic.transact(producer)
    const deletedBefore = topic.deleted
    // Each change needs a round of its own, so the first tombstones are old enough to go when the last ones come.
    for (let i = 0; i < 3; i++) {
      await topic.change()
      const { tombstones } = await topic.check(
        others[0]!,
        'has removed the old values',
        ({ records, tombstones, values }) => records === values.size + tombstones
      )
      if (tombstones < topic.deleted - deletedBefore) throw new Error('tombstones were purged that a member lacks')
    }
    await cluster.start(away)
    await topic.checkPurged()

    await leave()
    await topic.moveTo(others.map(index => ids[index]!))
    await topic.change()
    await topic.checkPurged()
    await topic.moveTo(ids)
    await cluster.start(away)
    await topic.isInSync()
    await topic.checkPurged()
  }
  return `${topic.deleted} keys deleted and purged; all replicas have the acknowledged table`
}

/** A broker loses its disk, and leaders die while its new replica copies the log and keys are deleted. */
export async function joinDuringRounds (stage: Stage): Promise<string> {
  const { cluster } = stage
  await using topic = await TableTopic.create(stage, 'join', copiedBytes)
  await topic.startCompaction()
  await topic.change()
  await topic.checkPurged()
  await topic.throttle(copiedBytesPerSecond)
  const replaced = new AbortController()
  const write = async (): Promise<void> => {
    for (; !replaced.signal.aborted; await sleep(changeEveryMs)) await topic.change()
  }
  let interrupted = 0
  const replace = async (): Promise<void> => {
    for (let cycle = 0; cycle < cyclesOf(stage) + (interrupted === 0 ? extraCyclesMax : 0); cycle++) {
      const joiner = stage.below(cluster.nodes.length)
      stage.faults++
      await cluster.kill(joiner)
      await cluster.erase(joiner)
      await cluster.start(joiner)
      for (let kills = 0, copiedEnd = 0; kills < killsPerCopy; kills++) {
        await topic.until(joiner, 'copies', ({ end, records }) => end !== copiedEnd && records > 0)
        const leader = await stage.someLeader({ name: topic.name, partitions: 1 })
        const { end: leaderEnd } = await topic.until(leader, 'has a log', () => true)
        stage.faults++
        await cluster.kill(leader)
        copiedEnd = (await topic.until(joiner, 'has a log', () => true)).end
        if (copiedEnd < leaderEnd) interrupted++
        await cluster.start(leader)
      }
      await topic.isInSync()
    }
  }
  await Promise.all([write(), replace().finally(() => replaced.abort())])
  await topic.checkPurged()
  if (interrupted === 0) throw new Error('no leader died during a copy')
  return `${interrupted} leaders died during a copy, ${topic.deleted} keys deleted and purged; ` +
    'all replicas have the acknowledged table'
}
