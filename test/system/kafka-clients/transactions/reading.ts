/**
 * Reading over transactions that stand in a log: every client gets all that was committed and nothing else, or
 * everything, as it asks.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../../src/protocol/record/transaction-marker.ts'
import { until } from '../../../support/until.ts'
import { newTopic, sample } from '../checks.ts'
import type { Client } from '../client.ts'
import { describe } from '../hidden.ts'
import { startOwnBroker } from '../own-broker.ts'
import type { Results } from '../results.ts'
import { SparseLog } from '../sparse-log.ts'

/**
 * Of which producer (0: none), and the message or the end of its transaction. Those of 7 and 8 run into each other; 9
 * wrote nothing.
 */
const log: ReadonlyArray<readonly [producerId: number, what: string | boolean]> = [
  [0, 'first'],
  [7, 'aborted'],
  [8, 'committed'],
  [7, 'aborted, too'],
  [0, 'between'],
  [7, false],
  [8, 'committed with it'],
  [8, true],
  [9, false],
  [9, true],
  [8, 'aborted later'],
  [7, 'committed at last'],
  [8, false],
  [7, true],
  [0, 'last'],
  [7, 'open']
]
const all = log.filter(([, what]) => typeof what === 'string').map(([, what]) => sample(null, what as string))
const committed = all.filter(({ value }) => !/^(aborted|open)/.test(value!))

export async function reading (results: Results, clients: readonly Client[], directory: string): Promise<void> {
  const first = await startOwnBroker(directory)
  const target = await newTopic(first.address, 1)
  const folder = join(directory, 'data', 'topics', `${(await describe(target)).id.replaceAll('-', '')}-0`)
  await first.stop()
  await write(folder)
  const broker = await startOwnBroker(directory)
  try {
    const written = { ...target, broker: broker.address }
    await until(async () => await describe(written).then(({ partitions }) => partitions[0]!.leader >= 0, () => false))
    for (const client of clients) {
      for (const [isolation, samples] of [['read_committed', committed], ['read_uncommitted', all]] as const) {
        if (isolation === 'read_committed' && client.readsAll === true) continue
        await results.run(
          `${client.name}: transactions, ${isolation}`,
          async () => assert.deepEqual(await client.consume(written, samples.length, isolation), samples)
        )
      }
    }
  } finally {
    await broker.stop()
  }
}

async function write (directory: string): Promise<void> {
  const sequences = new Map<number, number>()
  const stored = await SparseLog.replace(directory)
  for (const [producerId, what] of log) {
    const baseSequence = sequences.get(producerId) ?? 0
    if (typeof what === 'boolean') {
      await stored.append(
        markerBatch({ producerId, epoch: 0, number: 1, isCommit: what, coordinatorTerm: 1 }, Date.now())
      )
    } else {
      await stored.append(
        buildBatch({
          records: [{ value: what }],
          timestamp: Date.now(),
          ...producerId === 0 ? {} : { attributes: 0x10, producerId, producerEpoch: 0, baseSequence }
        })
      )
      sequences.set(producerId, baseSequence + 1)
    }
  }
  await stored.close()
}
