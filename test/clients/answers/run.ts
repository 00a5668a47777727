/**
 * `npm run test:answers`: asks Apache Kafka and RingMQ the same questions and lists where the answers differ. Fails at
 * a difference that docs/reference/protocol.md does not name, and at one that it names in vain.
 *
 *   --api A,B            only these APIs
 *   --kafka HOST:PORT    a Kafka that runs already
 *   --broker HOST:PORT   a RingMQ that runs already
 */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { groupsTopic } from '../../../src/base/domain/internal-topics.ts'
import { startKafka } from '../../../bench/peers/kafka.ts'
import { startOwnBroker } from '../own-broker.ts'
import { ProbedBroker } from './probed-broker.ts'
import { type Difference, differencesOf, merged } from './differences.ts'
import { knownDifferences } from './known-differences.ts'
import type { Probe } from './probe.ts'
import { probes } from './probes.ts'

const { values } = parseArgs({
  options: { api: { type: 'string' }, kafka: { type: 'string' }, broker: { type: 'string' } }
})
const chosen = values.api?.split(',')
const requested = probes.filter(({ api }) => chosen?.includes(api) ?? true)
const directory = await mkdtemp(join(tmpdir(), 'ringmq-answers-'))
const stops: Array<() => unknown> = []

try {
  process.exitCode = await compare() === 0 ? 0 : 1
} finally {
  for (const stop of stops.reverse()) await stop()
  await rm(directory, { recursive: true, force: true })
}

/** Returns how many differences are new, or known in vain. */
async function compare (): Promise<number> {
  const topic = `answers-${randomUUID().slice(0, 8)}`
  const [kafka, ringmq] = await Promise.all(
    [kafkaAddress(), ownAddress()].map(async address => await ProbedBroker.open(await address, topic))
  )
  stops.push(() => {
    kafka!.close()
    ringmq!.close()
  })
  const known = knownDifferences()
  const used = new Set<object>()
  let responses = 0
  let failures = 0
  for (const probe of requested) {
    const found: Difference[] = []
    for (let version = first(probe, kafka!, ringmq!); version <= last(probe, kafka!, ringmq!); version++) {
      // Not both at once: what they are asked may take all of the machine.
      const theirs = await kafka!.ask(probe, version)
      found.push(...differencesOf(theirs, await ringmq!.ask(probe, version), version))
      responses++
    }
    for (const { path, versions, kafka, ringmq } of merged(found)) {
      const reason = known.find(row => row.covers(probe, path))
      if (reason !== undefined) used.add(reason)
      else {
        failures++
        console.log(
          `${probe.api} ${versions}, ${probe.title}: ${path}\n    Kafka   ${kafka}\n    RingMQ  ${ringmq}`
        )
      }
    }
  }
  for (const row of known) {
    if (used.has(row) || (chosen !== undefined && !chosen.includes(row.api))) continue
    failures++
    console.log(
      `${row.api}, ${row.title}: ${row.path}: docs/reference/protocol.md names this difference, and there is none`
    )
  }
  console.log(`${responses} answers compared, ${used.size} known differences, ${failures} others`)
  return failures
}

function first ({ api, versions }: Probe, ...brokers: readonly ProbedBroker[]): number {
  return Math.max(versions[0], ...brokers.map(broker => broker.versions(api)?.[0] ?? Infinity))
}

function last ({ api, versions }: Probe, ...brokers: readonly ProbedBroker[]): number {
  return Math.min(versions[1], ...brokers.map(broker => broker.versions(api)?.[1] ?? -1))
}

async function kafkaAddress (): Promise<string> {
  if (values.kafka !== undefined) return values.kafka
  const { server, port } = await startKafka(join(directory, 'kafka'), {
    heapMegabytes: 512,
    settings: [`offsets.topic.num.partitions=${groupsTopic.partitions}`]
  })
  stops.push(async () => await server.stop())
  return `127.0.0.1:${port}`
}

async function ownAddress (): Promise<string> {
  if (values.broker !== undefined) return values.broker
  const broker = await startOwnBroker(directory)
  stops.push(async () => await broker.stop())
  return broker.address
}
