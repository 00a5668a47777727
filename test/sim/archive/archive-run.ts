/** The course of a run with a tiered topic. It has none of the general shape's clients. */
import { metadataTopicId } from '../../../src/actors/controller/options.ts'
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { outputTopic } from '../clients/caller.ts'
import type { Ledger } from '../clients/ledger.ts'
import { Operator } from '../clients/operator.ts'
import { recordsOf } from '../compaction-view.ts'
import type { HaveFaults } from '../groups/group-run.ts'
import { ShareTeam } from '../groups/share-team.ts'
import { progressMsMax, type Stage } from '../groups/stage.ts'
import { override } from '../mutations/mutation.ts'
import { visibleIn } from '../offset-view.ts'
import type { SimBroker } from '../sim-broker.ts'
import { undoAll } from '../undo.ts'
import type { ArchiveJudge } from './archive-judge.ts'
import { awaitRest } from './archive-rest.ts'
import { TieredTopic } from './tiered-topic.ts'
import { runWorkload, searcher } from './workload.ts'

const stepMsMax = 3 * progressMsMax
/** A failed read counts as a problem for five minutes, unless it is repeated on the same broker. */
const problemMsMax = 5 * 60_000 + progressMsMax

/** @throws Violation */
export function runArchive (stage: Stage, judge: ArchiveJudge, ledger: Ledger, haveFaults: HaveFaults): void {
  const { world, shape, admin } = stage
  const { drill } = shape.archive!
  const topic = new TieredTopic(stage, judge, outputTopic)
  const undo = undoAll(judge.follow(), loseRaftMessages(topic))
  try {
    world.complete('the topic is set up', progressMsMax, async () => {
      await topic.create(shape.partitions)
      while (stage.topicId === '') await admin.refresh()
    })
    if (drill === undefined) workThroughFaults(topic, ledger, haveFaults)
    else world.complete('the drill has ended', stepMsMax, () => drill(topic))
    awaitRest(topic)
    world.complete(
      'all is read',
      progressMsMax,
      () => Promise.all(stage.partitions.map(index => readBack(topic, index)))
    )
    if (shape.faultCount === 0) {
      const isWell = (broker: SimBroker): boolean => !broker.runs || broker.metric(metrics.archiveProblems) === 0
      world.await('no broker reports a problem', problemMsMax, () => stage.brokers.every(isWell))
    }
    for (const [name, count] of judge.counts) stage.count(name, count)
  } finally {
    undo()
  }
}

async function readBack (topic: TieredTopic, index: number): Promise<void> {
  const { group, deletedEnd } = topic.historyOf(index)
  await topic.readAll(index)
  for (let left = 3; left > 0; left--) await searcher(topic)(topic.admin, index)
  const [kept] = visibleIn(group, await topic.offsetAt(offsetQuery.earliest, index), deletedEnd)
  if (kept !== undefined) topic.stage.world.violate('DeletedStaysDeleted', `${group.name}: ${kept.base} has returned`)
}

function loseRaftMessages (topic: TieredTopic): () => void {
  return override(Replica.prototype, 'receive', receive =>
    function (this: Replica, event, out) {
      const isLost = event.kind === 'raft-in' && topic.losesRaft?.({
        from: event.message.from,
        to: topic.stage.world.incarnation!.broker,
        isMetadata: this.log.directory.includes(metadataTopicId)
      })
      return isLost === true ? 'none' : receive.call(this, event, out)
    })
}

function workThroughFaults (topic: TieredTopic, ledger: Ledger, haveFaults: HaveFaults): void {
  const { stage, judge, admin } = topic
  const { world, shape, partitions } = stage
  const founders = stage.brokers.slice(0, shape.founders)
  const team = stage.load.share && new ShareTeam(stage)
  if (team !== undefined) world.complete('the share group is set up', progressMsMax, () => team.prepare())
  const mover = new Operator({
    client: topic.connect('mover').client,
    ledger,
    partitions,
    replicasMin: shape.flush === 'always' ? 1 : 3,
    replicasMax: 3,
    pauseMs: shape.changePauseMs,
    changes: 'places'
  })
  let work: Promise<unknown>
  // The share group begins late, when its first records are only in the archive.
  world.spawn(() => (work = Promise.all([runWorkload(topic), team && stage.sleep(3500).then(() => team.work())])))
  if (shape.changePauseMs < Infinity) mover.start()
  haveFaults({ drawLeader: () => admin.client.pick(stage.leader, admin.client.pick(...founders)) })
  stage.isCalm = true
  judge.bucket.weather.faultShare = 0
  mover.stop()
  world.complete('the clients are done', stepMsMax, async () => {
    await work
    if (founders.length < shape.brokers) await topic.replace(admin.client.pick(...founders))
    // A request that got no response may have arrived after its successor.
    if (admin.unanswered > 0) await topic.enable()
    await topic.until('the delayed messages are delivered', () => {
      const values = new Set(
        partitions.flatMap(index => stage.logOf(index)!.committed.flatMap(recordsOf)).map(({ value }) => value)
      )
      return topic.delayed.every(value => values.has(value))
    }, 2 * progressMsMax)
    judge.count('delayed-messages', topic.delayed.length)
  })
  team?.finish()
}
