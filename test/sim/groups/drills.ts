/**
 * Sequences of requests and faults that chance seldom produces. The judges of every run watch them, so they check
 * only what holds without other faults. Their topic has one partition.
 *
 * KeysWaitBriefly: in a scenario with graceful restarts of the leader, no key waits more than 2 s for its next
 * delivery.
 *
 * LateAcceptCounts: without faults, an acceptance succeeds after its lock has expired.
 *
 * HandoverDrains: without faults, an acceptance succeeds during a planned change of leader.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import { recordsOf } from '../compaction-view.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { ShareConsumer } from './share-consumer.ts'
import type { Delivery } from './share-judge.ts'
import type { ShareTeam } from './share-team.ts'
import { reliableShare, type Stage } from './stage.ts'
import { writeKeys } from './writers.ts'

export async function renewBeforeLeaderChange (stage: Stage, team: ShareTeam): Promise<void> {
  const [slow, other] = await Promise.all([team.join(), team.join()])
  await writeKeys(stage, 'a', 'a')
  const held = await take(stage, slow)
  await stage.sleep(0.7 * stage.load.share!.lockMs)
  // The save of this record also says that little is left of the first lock.
  await pass(stage, other, 'b')
  await slow.acknowledge(stage.leader, held, AcknowledgeType.renew)
  await stage.handOver(bystander(stage))
  await take(stage, other)
}

export async function fetchFromDeposedLeader (stage: Stage, team: ShareTeam): Promise<void> {
  const [stale, current] = await Promise.all([team.join(), team.join()])
  const deposed = bystander(stage)
  await stage.handOver(deposed)
  // Its saves get higher sequence numbers than its successor's.
  await writeKeys(stage, 'b')
  const held = await take(stage, stale)
  for (let left = 8 + stage.admin.client.below(6); left > 0; left--) {
    await stale.acknowledge(deposed, held, left > 1 ? AcknowledgeType.renew : AcknowledgeType.accept)
  }
  await writeKeys(stage, 'a', 'a')
  const mend = stage.strike('lost-raft-messages', deposed)
  await stage.until(() => stage.leader !== deposed)
  await accept(stage, current)
  await accept(stage, current)
  await pass(stage, current, 'c')
  for (let fetches = 0; fetches < 3; fetches++) await stale.fetch(deposed)
  await pass(stage, current, 'd')
  mend()
}

export async function compactLockedRecord (stage: Stage, team: ShareTeam): Promise<void> {
  const [slow, other] = await Promise.all([team.join(), team.join()])
  await writeKeys(stage, 'a')
  await take(stage, slow)
  await writeKeys(stage, 'a')
  const next = bystander(stage)
  await compacted(stage, next)
  await stage.handOver(next)
  await take(stage, other)
}

export async function electUncompactedReplica (stage: Stage, team: ShareTeam): Promise<void> {
  const consumer = await team.join()
  const next = bystander(stage)
  const resume = stage.strike('late-cleaner', next)
  await writeKeys(stage, 'a', 'a')
  await compacted(stage, stage.leader)
  await accept(stage, consumer)
  await stage.handOver(next)
  await pass(stage, consumer, 'b')
  resume()
}

export async function compactDuringRead (stage: Stage, team: ShareTeam): Promise<void> {
  const resume = stage.strike('late-cleaner', stage.leader)
  await writeKeys(stage, 'a', 'a')
  // After a restart, the records are only in a file.
  stage.strike('kill', stage.leader)()
  const consumer = await team.join()
  await stage.until(() => stage.world.noted('round-waits', stage.leader.number) > 0)
  await consumer.fetch(stage.leader)
  resume()
}

export async function restartBeforeFirstRecord (stage: Stage, team: ShareTeam): Promise<void> {
  stage.strike('kill', stage.leader)()
  await writeKeys(stage, 'a')
  await (await team.join()).fetch(stage.leader)
  await writeKeys(stage, 'b')
}

export async function loseAcceptedRecords (stage: Stage, team: ShareTeam): Promise<void> {
  const consumer = await team.join()
  for (const key of 'abcde') await pass(stage, consumer, key)
  await team.intervene('power-loss')
}

export async function restartWhileRangeGrows (stage: Stage, team: ShareTeam): Promise<void> {
  const [slow, other] = await Promise.all([team.join(), team.join()])
  await writeKeys(stage, ...'aaaaaaaa')
  await take(stage, slow)
  // The last saves are sometimes whole, and sometimes changes.
  for (let left = 2 + stage.admin.client.below(4); left > 0; left--) {
    await writeKeys(stage, 'a', `b${left}`)
    await take(stage, other)
  }
  stage.strike('kill', stage.leader)()
}

/** LateAcceptCounts: an acceptance succeeds while no other member has had the record, also at the next leader. */
export async function acceptAfterExpiry (stage: Stage, team: ShareTeam): Promise<void> {
  const [slow, other] = await Promise.all([team.join(), team.join()])
  const next = bystander(stage)
  // A session that opened later would lift the bar.
  await Promise.all([slow.fetch(stage.leader), slow.fetch(next, [])])
  await writeKeys(stage, 'a', 'a')
  const held = await take(stage, slow)
  await stage.sleep(1.05 * stage.load.share!.lockMs)
  await stage.handOver(next)
  for (let fetches = 0; fetches < 3; fetches++) await slow.fetch(next)
  const errorCode = await slow.acknowledge(next, held, AcknowledgeType.accept)
  if (errorCode !== ErrorCode.NONE) stage.world.violate('LateAcceptCounts', `the acceptance got error ${errorCode}`)
  await take(stage, other)
}

export async function fetchAhead (stage: Stage, team: ShareTeam): Promise<void> {
  const [eager, other] = await Promise.all([team.join(), team.join()])
  eager.options.acknowledgesElsewhere = false
  await writeKeys(stage, 'a', 'b')
  await take(stage, eager)
  const buffered = await take(stage, eager)
  buffered.heldUntilMs += reliableShare * stage.load.share!.lockMs
  await stage.handOver(bystander(stage))
  await accept(stage, other)
  await accept(stage, other)
}

/** HandoverDrains: a leader that hands over takes the acknowledgements of all records that it has delivered. */
export async function handOverDuringWork (stage: Stage, team: ShareTeam): Promise<void> {
  const { leader: first, admin: { client } } = stage
  const consumers = await Promise.all([team.join(), team.join(), team.join()])
  await writeKeys(stage, ...'abcde'.repeat(15))
  const nextLeaders = [bystander(stage), first]
  const work = consumers.map(async consumer => {
    while (nextLeaders.length > 0) {
      const { leader } = stage
      for (const delivery of await consumer.fetch(leader)) {
        await stage.sleep(300 + client.below(600))
        const errorCode = await consumer.acknowledge(leader, delivery, AcknowledgeType.accept)
        if (errorCode === ErrorCode.NONE) continue
        stage.world.violate('HandoverDrains', `the acceptance of offset ${delivery.offset} got error ${errorCode}`)
      }
    }
  })
  for (; nextLeaders.length > 0; nextLeaders.shift()) {
    await stage.sleep(500)
    await stage.handOver(nextLeaders[0]!)
  }
  await Promise.all(work)
}

/** KeysWaitBriefly: while leaders stop gracefully and start again, no key waits for a lock to expire. */
export async function restartDuringWork (stage: Stage, team: ShareTeam): Promise<void> {
  const [keys, waitMsMax] = ['abc', 2000] as const
  const consumers = await Promise.all([team.join(), team.join(), team.join()])
  await writeKeys(stage, ...keys.repeat(40))
  const { world } = stage
  const freedAtMs = new Map<string | undefined, number>(Array.from(keys, key => [key, world.nowMs]))
  let restartsLeft = 3
  const isOver = (): boolean => restartsLeft === 0
  const work = consumers.map(async consumer => {
    while (!isOver()) {
      const { leader } = stage
      for (const delivery of await consumer.fetch(leader)) {
        freedAtMs.delete(delivery.key)
        await stage.sleep(900)
        freedAtMs.set(delivery.key, world.nowMs)
        await consumer.acknowledge(leader, delivery, AcknowledgeType.accept)
      }
      for (const [key, atMs] of freedAtMs) {
        if (world.nowMs - atMs > waitMsMax) world.violate('KeysWaitBriefly', `key ${key} has waited since ${atMs} ms`)
      }
    }
  })
  for (; !isOver(); restartsLeft--) {
    const { leader } = stage
    const restart = stage.strike('stop', leader)
    await stage.until(() => !leader.runs)
    restart()
    await stage.sleep(waitMsMax + 1000)
  }
  await Promise.all(work)
}

/** Returns a broker that neither leads the partition nor coordinates the group. */
function bystander ({ brokers, leader, coordinator }: Stage): SimBroker {
  return brokers.find(broker => broker !== leader && broker !== coordinator)!
}

/** Waits until a broker's log has only one record left. */
async function compacted (stage: Stage, { number }: SimBroker): Promise<void> {
  await stage.until(() => stage.logOf(0)!.replicas.has(number))
  const { stored, entries } = stage.logOf(0)!.replicas.get(number)!
  await stage.until(() => entries.flatMap(recordsOf).length > 1 && stored.flatMap(recordsOf).length === 1)
}

async function take (stage: Stage, consumer: ShareConsumer): Promise<Delivery> {
  for (;;) {
    const [delivery] = await consumer.fetch(stage.leader)
    if (delivery !== undefined) return delivery
  }
}

async function accept (stage: Stage, consumer: ShareConsumer): Promise<void> {
  const delivery = await take(stage, consumer)
  await consumer.acknowledge(stage.leader, delivery, AcknowledgeType.accept)
}

/** Writes a record, and has the consumer accept it. */
async function pass (stage: Stage, consumer: ShareConsumer, key: string): Promise<void> {
  await writeKeys(stage, key)
  await accept(stage, consumer)
}

/** The broken keys and a healthy one get a segment each, which is too large to share the cache with the other. */
export async function crowdCache (stage: Stage): Promise<void> {
  await writeKeys(stage, ...Array.from({ length: 90 }, (_, index) => `k${index % 3}`))
  await writeKeys(stage, ...Array<string>(90).fill('healthy'))
}
