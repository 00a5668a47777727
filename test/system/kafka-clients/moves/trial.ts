/**
 * Forces a broker's connections from thread to thread while five client libraries produce and consume. No request may
 * be lost, repeated or reordered, no connection may be lost in transit, and no descriptor may stay open.
 */
import assert from 'node:assert/strict'
import { findCoordinator } from '../../../../src/protocol/apis/find-coordinator.ts'
import { RawClient } from '../../../support/raw-client.ts'
import { createTopic, deleteTopic, offsetAt, readAll, whenLed } from '../../../broker/requests.ts'
import { until } from '../../../support/until.ts'
import type { Report } from './force.ts'
import { ForcedBroker, sum } from './forced-broker.ts'
import { type Sender, senders } from './senders.ts'

interface Load {
  /** The number of producers of each kind. Each has its own topic. */
  readonly producers: number
  readonly records: number
  readonly hasConsumers: boolean
}

/** The consumers have time limits of their own, so they follow only a light load. */
const light: Load = { producers: 1, records: 100, hasConsumers: true }
const heavy: Load = { producers: 4, records: 1000, hasConsumers: false }
/** A light round costs as much CPU as a heavy one, and makes few moves. */
const lightEvery = 4
const roundsMax = 1000

/**
 * Runs light and heavy rounds, until the broker has made this many moves.
 * @param onRound  gets the number of moves so far by client id, once a round has passed all checks
 */
export async function runMoves (moves: number, onRound?: (byClient: Report['departures']) => void): Promise<void> {
  for (const client of new Set(senders.map(({ client }) => client))) await client.prepare()
  const broker = await ForcedBroker.start(3)
  try {
    // One client gives up while the coordinators are starting.
    await runTopic(broker, 'first', async admin => {
      await until(async () => (await admin.call(findCoordinator, 2, { key: 'any' })).errorCode === 0)
    })
    const idleSockets = await broker.idleSockets()
    for (let round = 0, moved = 0; moved < moves; round++) {
      assert.ok(round < roundsMax, 'connections do not move')
      const load = round % lightEvery === 0 ? light : heavy
      await Promise.all(senders.flatMap(sender =>
        Array.from({ length: load.producers }, async (_, index) => {
          await runSender(broker, sender, `${sender.name}-${round}-${index}`, load)
        })
      ))
      await until(() => broker.sockets <= idleSockets, 'no descriptor is left')
      moved = await broker.metric('connection_moves_total')
      await until(() => sum(Object.values(broker.report.departures)) === moved, 'all connections have arrived')
      const { departures, outOfSequence } = broker.report
      assert.deepEqual(outOfSequence, [], 'requests were lost, repeated or reordered')
      assert.doesNotMatch(broker.log, /connection closed|"level":"error"/)
      onRound?.(departures)
    }
  } catch (error) {
    console.error(broker.log.slice(-8000))
    throw error
  } finally {
    await broker.stop()
  }
}

async function runSender (
  broker: ForcedBroker,
  { name, client, send }: Sender,
  topic: string,
  load: Load
): Promise<void> {
  const { records, hasConsumers } = load
  const target = { broker: broker.address, topic }
  // Some requests take several reads, so that moves also meet partial frames.
  const values = Array.from({ length: records }, (_, i) => String(i).padEnd(i % 500 === 49 ? 300_000 : i % 700, '.'))
  await runTopic(broker, topic, async admin => {
    const consuming = hasConsumers ? client.consume(target, records) : []
    const [reordered, consumed] = await Promise.all([send(target, values), consuming])
    const sent = reordered ?? values
    // With acks=0, the last requests may still be on their way.
    await until(async () => (await offsetAt(admin, topic, -1)).offset >= records, `${name} has stored all records`)
    assertRecords(`${name} has produced`, await readAll(admin, topic), sent)
    if (hasConsumers) assertRecords(`${name} has consumed`, consumed, sent)
  })
}

function assertRecords (what: string, read: ReadonlyArray<{ value: string | null }>, values: readonly string[]): void {
  const wrong = values.findIndex((value, i) => read[i]?.value !== value)
  assert.equal(wrong, -1, `${what} ${read[wrong]?.value?.slice(0, 8)} as record ${wrong}`)
  assert.equal(read.length, values.length, `${what} records twice`)
}

async function runTopic (
  broker: ForcedBroker,
  topic: string,
  work: (admin: RawClient) => Promise<void>
): Promise<void> {
  const admin = await RawClient.connect(broker.address)
  try {
    await createTopic(admin, topic)
    await whenLed(admin, topic)
    await work(admin)
    await deleteTopic(admin, topic)
  } finally {
    admin.close()
  }
}
