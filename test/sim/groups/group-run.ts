/** The course of a run with the new group protocols. It has none of the general shape's clients. */
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { Admin } from '../clients/admin.ts'
import { outputTopic } from '../clients/caller.ts'
import type { Ledger } from '../clients/ledger.ts'
import { Operator } from '../clients/operator.ts'
import type { SimBroker } from '../sim-broker.ts'
import { MemberTeam } from './member-team.ts'
import { countParking } from './parking-counts.ts'
import { ShareTeam } from './share-team.ts'
import { progressMsMax, type Stage } from './stage.ts'
import { runWriters } from './writers.ts'

export type HaveFaults = (target: { drawLeader(): SimBroker | undefined }) => void

/** @throws Violation */
export function runGroups (stage: Stage, ledger: Ledger, haveFaults: HaveFaults): void {
  const endCounting = countParking(stage)
  try {
    play(stage, ledger, haveFaults)
  } finally {
    endCounting()
  }
}

function play (stage: Stage, ledger: Ledger, haveFaults: HaveFaults): void {
  const { world, load, admin } = stage
  const teams = [load.share && new ShareTeam(stage), load.members && new MemberTeam(stage)].filter(team => !!team)
  world.complete('the groups are set up', progressMsMax, async () => {
    await createTopic(stage, ledger)
    for (const team of teams) await team.prepare()
  })
  const movers = stage.shape.changePauseMs === Infinity
    ? []
    : [outputTopic, groupsTopic.name].map(topic => new Operator({
      client: stage.connect('mover', '', topic).client,
      ledger,
      partitions: [0],
      replicasMin: 3,
      replicasMax: 3,
      pauseMs: stage.shape.changePauseMs,
      changes: 'places'
    }))
  let work: Promise<unknown>
  world.spawn(() => (work = Promise.all([
    runWriters(stage),
    load.addsPartition && admin.pause(2000).then(() => stage.addPartition()),
    ...teams.map(team => team.work())
  ])))
  for (const mover of movers) mover.start()
  haveFaults({ drawLeader: () => admin.client.pick(load.share && stage.leader, stage.coordinator, stage.leader) })
  stage.isCalm = true
  for (const mover of movers) mover.stop()
  world.complete('the writers and operators are done', progressMsMax, () => work)
  for (const team of teams) team.finish()
}

async function createTopic (stage: Stage, ledger: Ledger): Promise<void> {
  const { partitions, replicas } = stage.shape
  const admin = new Admin(stage.admin.client, ledger)
  const configs = Object.entries({
    'min.insync.replicas': 1,
    ...stage.load.retentionMs > 0 && { 'retention.ms': stage.load.retentionMs, 'segment.ms': 500 },
    'ringmq.delay': stage.load.delayedShare > 0,
    ...stage.load.isCompacted &&
      { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0, 'max.compaction.lag.ms': 300 }
  }).map(([name, value]) => ({ name, value: String(value) }))
  await new Promise<void>(resolve => admin.createTopic({ partitions, replicas, configs }, resolve))
  while (stage.topicId === '') await stage.admin.refresh()
}
