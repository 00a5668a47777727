/**
 * Forces a broker's connections from thread to thread while five client libraries produce and consume. No request may
 * be lost, repeated or reordered, no connection may be lost in transit, and no descriptor may stay open.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { RawClient } from '../../broker/raw-client.ts'
import { createTopic, deleteTopic, offsetAt, readAll, whenLed } from '../../broker/requests.ts'
import { until } from '../../until.ts'
import { type OwnBroker, startOwnBroker } from '../own-broker.ts'
import type { Report } from './force.ts'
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
const roundsMax = 1000

/**
 * Runs light and heavy rounds in turn, until the broker has made this many moves.
 * @param onRound  gets the number of moves so far by client id, once a round has passed all checks
 */
export async function runMoves (moves: number, onRound?: (byClient: Report['departures']) => void): Promise<void> {
  for (const client of new Set(senders.map(({ client }) => client))) await client.prepare()
  const folder = process.env.MOVES_REPORTS = mkdtempSync(join(tmpdir(), 'ringmq-moves-'))
  const force = ['--import', join(import.meta.dirname, 'force.ts')]
  const broker = await startOwnBroker(folder, ['--threads', '3', '--log-flush', 'os'], force)
  try {
    // One client gives up while the coordinators are starting.
    await runTopic(broker, 'first', async admin => {
      await until(async () => (await admin.call(findCoordinator, 2, { key: 'any' })).errorCode === 0)
    })
    const idleSockets = await whenIdle(broker)
    for (let round = 0, moved = 0; moved < moves; round++) {
      assert.ok(round < roundsMax, 'connections do not move')
      const load = round % 2 === 0 ? light : heavy
      await Promise.all(senders.flatMap(sender =>
        Array.from({ length: load.producers }, async (_, index) => {
          await runSender(broker, sender, `${sender.name}-${round}-${index}`, load)
        })
      ))
      await until(() => socketsOf(broker) <= idleSockets, 'no descriptor is left')
      moved = await metric(broker, 'connection_moves_total')
      await until(() => sum(Object.values(readReports(folder).departures)) === moved, 'all connections have arrived')
      const { departures, outOfSequence } = readReports(folder)
      assert.deepEqual(outOfSequence, [], 'requests were lost, repeated or reordered')
      assert.doesNotMatch(readFileSync(join(folder, 'broker.log'), 'utf8'), /connection closed|"level":"error"/)
      onRound?.(departures)
    }
  } catch (error) {
    console.error(readFileSync(join(folder, 'broker.log'), 'utf8').slice(-8000))
    throw error
  } finally {
    await broker.stop()
    rmSync(folder, { recursive: true })
  }
}

async function runSender (broker: OwnBroker, { name, client, send }: Sender, topic: string, load: Load): Promise<void> {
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

async function runTopic (broker: OwnBroker, topic: string, work: (admin: RawClient) => Promise<void>): Promise<void> {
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

/** Returns the number of the broker's sockets without any client. */
async function whenIdle (broker: OwnBroker): Promise<number> {
  await until(async () => await metric(broker, 'connections') === 1, 'only the metrics page has a connection')
  // The page's connection may still be open, which would hide one leaked descriptor but not a leak that recurs.
  return socketsOf(broker)
}

function socketsOf ({ pid }: OwnBroker): number {
  return readdirSync(`/proc/${pid}/fd`).filter(fd => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`).startsWith('socket:')
    } catch {
      return false
    }
  }).length
}

async function metric ({ address }: OwnBroker, name: string): Promise<number> {
  const page = await new Promise<string>((resolve, reject) => {
    get(`http://${address}/metrics`, { agent: false }, response => resolve(text(response))).on('error', reject)
  })
  const lines = page.matchAll(new RegExp(`^ringmq_${name}(?:\\{.*\\})? (\\d+)$`, 'gm'))
  return sum(Array.from(lines, ([, value]) => Number(value)))
}

function readReports (folder: string): Report {
  const total: Report = { departures: {}, outOfSequence: [] }
  for (const file of readdirSync(folder).filter(name => name.endsWith('.json'))) {
    const { departures, outOfSequence } = JSON.parse(readFileSync(join(folder, file), 'utf8')) as Report
    total.outOfSequence.push(...outOfSequence)
    for (const [id, count] of Object.entries(departures)) total.departures[id] = (total.departures[id] ?? 0) + count
  }
  return total
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)
