/** The clients that write to the groups' topic and delete from it. They keep no history: the committed log is theirs. */
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { type BatchInput, buildBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { beginningMs } from '../broker-clock.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import { compactedTimeoutMs } from '../clients/compacted.ts'
import { transactional } from '../clients/transaction-batches.ts'
import type { Stage } from './stage.ts'

const burstMax = 16

/** Works until the faults have ended. */
export async function runWriters (stage: Stage): Promise<void> {
  const { writePauseMs, transactionPauseMs, deletePauseMs } = stage.load
  const repeat = async (role: string, pauseMs: number, step: (stage: Stage, caller: Caller) => Promise<unknown>) => {
    if (pauseMs === Infinity) return
    for (const caller = stage.connect(role); !stage.isCalm; await caller.pause(pauseMs)) await step(stage, caller)
  }
  await Promise.all([
    repeat('producer', writePauseMs, writeBatch),
    repeat('first-transactor', transactionPauseMs, transact),
    repeat('second-transactor', 2 * transactionPauseMs, transact),
    repeat('deleter', deletePauseMs, deleteSome)
  ])
}

/** Writes one batch with these keys to the first partition. */
export async function writeKeys (stage: Stage, ...keys: readonly string[]): Promise<void> {
  while (!await send(stage.admin, 0, { records: keys.map(key => ({ key, value: `v${stage.unique()}` })) }));
}

async function writeBatch (stage: Stage, caller: Caller): Promise<void> {
  await send(caller, caller.client.pick(...stage.partitions), { records: draw(stage, caller, stage.load.delayedShare) })
}

async function transact (stage: Stage, caller: Caller): Promise<void> {
  const { client, name: transactionalId } = caller
  const introduce = () =>
    caller.insist('transaction', initProducerId, 5, { transactionalId, transactionTimeoutMs: compactedTimeoutMs })
  const producer = await introduce()
  const batch = { ...producer, records: draw(stage, caller, 0), baseSequence: 0, attributes: transactional }
  const isWritten = await send(caller, client.pick(...stage.partitions), batch)
  await caller.pause(200)
  const end = { ...producer, transactionalId, committed: client.pick(true, false) }
  // A new epoch aborts what is open.
  if (!isWritten || !await caller.attempt('transaction', endTxn, 5, end)) await introduce()
}

async function deleteSome (stage: Stage, caller: Caller): Promise<void> {
  const index = caller.client.pick(...stage.partitions)
  const end = stage.logOf(index)?.committedEnd ?? 0
  const partitions = [{ index, offset: caller.client.pick(-1, caller.client.below(end)) }]
  await caller.attempt(index, deleteRecords, 2, { timeoutMs: 1000, topics: [{ name: outputTopic, partitions }] })
}

async function send (caller: Caller, index: number, batch: BatchInput): Promise<boolean> {
  const records = buildBatch({ ...batch, timestamp: beginningMs + Math.floor(caller.nowMs) })
  const transactionalId = batch.producerId === undefined ? null : caller.name
  const topics = [{ name: outputTopic, partitions: [{ index, records }] }]
  return await caller.attempt(index, produce, 12, { transactionalId, acks: -1, timeoutMs: 1000, topics }) !== undefined
}

function draw (stage: Stage, { client }: Caller, delayedShare: number): RecordInput[] {
  const { keys, burstShare, isCompacted } = stage.load
  const burstKey = client.random.next() < burstShare ? `k${client.below(Math.min(keys, 5))}` : undefined
  const drawKey = (): string | null => !isCompacted && client.below(10) === 0 ? null : `k${client.below(keys)}`
  return Array.from({ length: 1 + client.below(burstKey === undefined ? stage.shape.recordsMax : burstMax) }, () => ({
    key: burstKey ?? drawKey(),
    value: `v${stage.unique()}`,
    headers: client.random.next() < delayedShare ? [{ key: 'ringmq-delay-ms', value: `${client.below(800)}` }] : []
  }))
}
