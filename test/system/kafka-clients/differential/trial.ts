/**
 * Drives three brokers of Apache Kafka and three of RingMQ through the same steps. A step mostly waits, so many topics
 * take theirs side by side. They all rest while brokers restart, and are all compared afterwards.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectRoot } from '../../../support/folders.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { until } from '../../../support/until.ts'
import { kafkaBrokers, ringmqBrokers } from './brokers.ts'
import { Consumer, prepareConsumers } from './consumers.ts'
import { saveEvidence } from './evidence.ts'
import { Pair, type System } from './pair.ts'
import { Report } from './report.ts'
import { allBrokers, restartOf, Steps } from './steps.ts'

export interface TrialOptions {
  readonly seed: number
  /** The least number of steps of all topics together. */
  readonly steps: number
  readonly topics: number
  readonly restarts: number
  /** The checkout whose brokers run; this one by default. */
  readonly root?: string | undefined
  /** Whether the trial continues after a difference. */
  readonly continues?: boolean
  readonly log?: (line: string) => void
}

/** @throws if the systems differ; the data and the logs are then kept */
export async function runDifferential (options: TrialOptions): Promise<void> {
  const { topics, root = projectRoot, continues = false, log } = options
  const programs = await prepareConsumers()
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-differential-'))
  const kafka: System = { brokers: await kafkaBrokers(folder), consumers: [] }
  const ringmq: System = { brokers: await ringmqBrokers(folder, root), consumers: [] }
  const systems = [kafka, ringmq]
  const report = new Report(continues, topic => Promise.all(systems.map(one => saveEvidence(folder, one, topic))))
  const names = Array.from({ length: topics }, (_, index) => `topic-${index}`)
  const pairs = names.map(name => new Pair(name, kafka, ringmq, report))
  try {
    // One system after the other, because starting JVMs can starve a starting broker until its watchdog ends it.
    for (const { brokers } of systems) await brokers.start(allBrokers)
    const lanes = pairs.map((pair, index) => ({ pair, steps: new Steps(seededRandom(options.seed * 1000 + index)) }))
    await Promise.all(lanes.map(async ({ pair, steps }) => await pair.take(steps.create())))
    for (const { brokers, consumers } of systems) {
      consumers.push(...programs.map(program => new Consumer(program, brokers, names, folder)))
    }
    await until(
      () => !systems.some(({ consumers }) => consumers.some(consumer => consumer.isStarting)),
      'the consumers start'
    )
    log?.(`created ${topics} topics`)
    await takeSteps(options, systems, lanes, report)
  } finally {
    for (const part of [...pairs, ...systems.flatMap(({ brokers, consumers }) => [...consumers, brokers])]) {
      await part.close()
    }
  }
  const total = (side: 'kafka' | 'ringmq', count: 'compactedCount' | 'markersFound'): number =>
    pairs.reduce((sum, pair) => sum + pair[side].topic[count], 0)
  log?.(`steps: ${Array.from(report.steps, ([kind, count]) => `${count} ${kind}`).join(', ')}`)
  log?.(
    `messages compacted: ${total('kafka', 'compactedCount')} in Kafka, ${total('ringmq', 'compactedCount')} in RingMQ`
  )
  log?.(`searches by time in which Kafka found a marker: ${total('kafka', 'markersFound')}`)
  if (report.differences.size > 0) {
    const kinds = Array.from(report.differences, ([kind, count]) => `  ${kind} (${count})`).toSorted()
    throw new Error(
      [`seed ${options.seed} shows differences; the data and the logs are in ${folder}`, ...kinds].join('\n')
    )
  }
  await rm(folder, { recursive: true })
}

async function takeSteps (
  options: TrialOptions,
  systems: readonly System[],
  lanes: ReadonlyArray<{ readonly pair: Pair, readonly steps: Steps }>,
  report: Report
): Promise<void> {
  const { seed, restarts, log } = options
  const random = seededRandom(seed)
  const stepsPerRound = Math.ceil(options.steps / lanes.length / (restarts + 1))
  for (let round = 0; round <= restarts && !report.isOver; round++) {
    if (round > 0) {
      const restart = restartOf(random, round - 1)
      for (const { brokers } of systems) {
        await brokers.stop(restart)
        await brokers.start(restart.brokers)
      }
      await Promise.all(lanes.map(async ({ pair }) => await pair.take(restart)))
      log?.(`restart ${round}: ${restart.how} of broker ${restart.brokers.join(', ')}`)
    }
    await Promise.all(lanes.map(async ({ pair, steps }) => {
      for (let taken = 0; taken < stepsPerRound || steps.cutTransaction !== undefined; taken++) {
        await pair.take(steps.next())
      }
    }))
    log?.(`${report.stepCount} steps, ${report.differences.size} kinds of difference`)
  }
}
