/**
 * `npm run trial answers`: asks Apache Kafka and RingMQ the same questions and lists where the answers differ, first
 * without security and then with and without each right. Fails at a difference that docs/reference/protocol.md does
 * not name, and at one that it names in vain.
 *
 *   --api A,B            only these APIs
 *   --only open|rights   only one of the two comparisons
 *   --kafka HOST:PORT    a Kafka that runs already, for the one without security
 *   --broker HOST:PORT   a RingMQ that runs already, for the same
 */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { initSecurity } from '../../../../src/cli/security/security-folder.ts'
import { startBroker } from '../../../../src/index.ts'
import { type KafkaNode, startKafka } from '../../../support/programs/kafka.ts'
import { startSecuredKafka } from '../../../support/programs/secured-kafka.ts'
import { SecurityFolder } from '../../../security/kit.ts'
import { grantsFor, isDenial } from '../../../security/rights/case.ts'
import { kafkaCases } from '../../../security/rights/kafka-cases.ts'
import { Scene } from '../../../security/rights/scene.ts'
import { startOwnBroker } from '../own-broker.ts'
import { ProbedBroker } from './probed-broker.ts'
import { type Difference, differencesOf, merged } from './differences.ts'
import { type KnownDifference, knownDifferences } from './known-differences.ts'
import type { Probe } from './probe.ts'
import { probes } from './probes.ts'
import { compareCase } from './rights.ts'

const { values } = parseArgs({
  options: {
    api: { type: 'string' },
    only: { type: 'string' },
    kafka: { type: 'string' },
    broker: { type: 'string' }
  }
})
const isChosen = ({ api }: { readonly api: string }): boolean => values.api?.split(',').includes(api) ?? true
const prefix = `answers-${randomUUID().slice(0, 8)}`
const kafkaOptions = {
  heapMegabytes: 512,
  settings: ['replication.factor', 'min.isr', 'num.partitions'].map(name => `share.coordinator.state.topic.${name}=1`),
  javaFlags: ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']
}
const stops: Array<() => unknown> = []

/** The differences that one comparison has found, set against those that the page names. */
class Report {
  readonly #known: readonly KnownDifference[]
  readonly #used = new Set<KnownDifference>()
  #responses = 0
  #failures = 0

  constructor (known: readonly KnownDifference[]) {
    this.#known = known
  }

  add (probe: Pick<Probe, 'api' | 'title'>, responses: number, differences: readonly Difference[]): void {
    this.#responses += responses
    for (const { path, versions, kafka, ringmq, grant } of merged(differences)) {
      // No row of the table excuses that one broker denies what the other allows.
      const isAboutRights = grant !== undefined && [kafka, ringmq].some(value => isDenial(path, value))
      const reason = isAboutRights ? undefined : this.#known.find(row => row.covers(probe, path))
      if (reason !== undefined) this.#used.add(reason)
      else {
        const title = grant === undefined ? probe.title : `${probe.title}, with ${grant}`
        this.#fail(`${probe.api} ${versions}, ${title}: ${path}\n    Kafka   ${kafka}\n    RingMQ  ${ringmq}`)
      }
    }
  }

  /** Fails the program if a difference is new, or known in vain. */
  end (what: string): void {
    for (const { api, title, path } of this.#known.filter(row => !this.#used.has(row) && isChosen(row))) {
      this.#fail(`${api}, ${title}: ${path}: docs/reference/protocol.md names this difference, and there is none`)
    }
    console.log(`${this.#responses} answers ${what}, ${this.#used.size} known differences, ${this.#failures} others`)
  }

  #fail (text: string): void {
    this.#failures++
    process.exitCode = 1
    console.log(text)
  }
}

if (![...probes, ...kafkaCases].some(isChosen)) throw new Error(`--api ${values.api} selects no request`)
const comparisons = Object.entries({ open: compareWithoutSecurity, rights: compareWithRights })
  .filter(([name]) => (values.only ?? name) === name)
if (comparisons.length === 0) throw new Error('--only takes open or rights')
for (const [, compare] of comparisons) {
  const directory = await mkdtemp(join(tmpdir(), 'ringmq-answers-'))
  try {
    await compare(directory)
  } finally {
    for (const stop of stops.splice(0).reverse()) await stop()
    await rm(directory, { recursive: true, force: true })
  }
}

async function compareWithoutSecurity (directory: string): Promise<void> {
  const [kafka, ringmq] = await Promise.all(
    [kafkaAddress(directory), ownAddress(directory)].map(async address =>
      await ProbedBroker.open(await address, prefix)
    )
  )
  stops.push(() => {
    kafka!.close()
    ringmq!.close()
  })
  const report = new Report(knownDifferences())
  for (const probe of probes.filter(isChosen)) {
    const found: Difference[] = []
    let responses = 0
    for (let version = first(probe, kafka!, ringmq!); version <= last(probe, kafka!, ringmq!); version++) {
      // Not both at once: what they are asked may take all of the machine.
      const theirs = await kafka!.ask(probe, version)
      found.push(...differencesOf(theirs, await ringmq!.ask(probe, version), version))
      responses++
    }
    report.add(probe, responses, found)
  }
  report.end('compared')
}

async function compareWithRights (directory: string): Promise<void> {
  await initSecurity(join(directory, 'security'), ['127.0.0.1'])
  const folder = new SecurityFolder(join(directory, 'security'))
  const open = async (address: string): Promise<Scene> => {
    const scene = await Scene.open(address, folder, prefix, grantsFor(kafkaCases))
    stops.push(() => scene.close())
    return scene
  }
  const kafka = await open(addressOf(await startSecuredKafka(join(directory, 'kafka'), folder, kafkaOptions)))
  const folders = { dataDir: join(directory, 'data'), logDir: join(directory, 'log') }
  const broker = await startBroker({ ...folder.brokerOptions(), ...folders, port: 0 })
  stops.push(async () => await broker.close())
  const ringmq = await open(broker.address)
  const report = new Report(knownDifferences('differences with rights'))
  for (const one of kafkaCases.filter(isChosen)) {
    const { responses, differences } = await compareCase(one, { kafka, ringmq })
    report.add(one, responses, differences)
  }
  report.end('compared with ACLs')
}

function first ({ api, versions }: Probe, ...brokers: readonly ProbedBroker[]): number {
  return Math.max(versions[0], ...brokers.map(broker => broker.versions(api)?.[0] ?? Infinity))
}

function last ({ api, versions }: Probe, ...brokers: readonly ProbedBroker[]): number {
  return Math.min(versions[1], ...brokers.map(broker => broker.versions(api)?.[1] ?? -1))
}

async function kafkaAddress (directory: string): Promise<string> {
  return values.kafka ?? addressOf(await startKafka(join(directory, 'kafka'), kafkaOptions))
}

/** Also notes that the node must be stopped. */
function addressOf ({ server, port }: KafkaNode): string {
  stops.push(async () => await server.stop())
  return `127.0.0.1:${port}`
}

async function ownAddress (directory: string): Promise<string> {
  if (values.broker !== undefined) return values.broker
  const broker = await startOwnBroker(directory)
  stops.push(async () => await broker.stop())
  return broker.address
}
