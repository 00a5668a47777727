/** `ringmq bench` puts load on one broker, or on two in turn, and prints the results. */
import { defaultPort, formatAddress, type HostPort, parseBroker } from '../../base/address.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { LoadTarget, Work } from './load.ts'
import { type BenchFlags, benchOptions, type BenchOptions } from './options.ts'
import type { Measured, Round } from './round.ts'
import { brokerText, short, whole, workloadText } from './wording.ts'
import type { Session } from '../client-session.ts'
import { CliError } from '../failure.ts'
import { credentialsOf } from '../profiles/profile.ts'
import { chooseTarget } from '../profiles/target.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { Table } from '../terminal/table.ts'

interface Subject {
  readonly name: string
  readonly target: LoadTarget
  readonly rounds: Round[]
}

export async function bench ({ config, credentials, cluster }: Session, work: Work, flags: BenchFlags): Promise<void> {
  const options = benchOptions(work, flags, config.timeoutMs)
  const given = config.brokerAddrs.map(parseBroker)
  const brokers = work === 'jobs' ? [{ host: given[0]!.host, port: options.jobsPort }] : given
  if (work === 'jobs' && flags.jobsPort === undefined && ![defaultPort, options.jobsPort].includes(given[0]!.port)) {
    printNote(
      `measuring the job queue at ${formatAddress(brokers[0]!)}, which may not be that of the broker ` +
        `${formatAddress(given[0]!)}; name its port with --jobs-port`
    )
  }
  const others = options.compare === undefined ? [] : [await comparedTarget(options.compare, flags)]
  const subjects = [{ brokers, credentials, targetFlags: config.targetFlags }, ...others]
    .map((target): Subject => ({ name: target.brokers.map(formatAddress).join(), target, rounds: [] }))
  await measureAll(subjects, options)
  if (work !== 'jobs' && flags.replicas === undefined) await noteDefaultReplicas(cluster)
  const medians = subjects.map(({ rounds }) => medianOf(rounds.map(({ measured }) => measured)))
  const results = subjects.map(({ name, rounds }, index) => ({
    broker: name,
    brokerThreads: rounds[0]!.brokerThreads,
    flush: rounds[0]!.flush,
    ...medians[index]!
  }))
  const ratio = medians[1] === undefined ? undefined : ratioOf(medians[0]!, medians[1])
  if (flags.json === true) {
    return printJson({ ...describeOptions(options), results, ...ratio === undefined ? {} : { ratio } })
  }
  console.log(workloadText(options))
  if (work !== 'jobs') {
    for (const result of results) printLine(`broker    ${result.broker}: ${brokerText(result)}`)
  }
  printResults(work, results, ratio)
  for (const { broker, messagesPerSecond } of results) {
    if (!missesRate(messagesPerSecond, options)) continue
    printNote(
      `${broker} reached ${whole(messagesPerSecond)} of the ${whole(options.load.rate)} per second that --rate asks ` +
        'for, so the latencies include the backlog; raise --connections or lower --rate'
    )
  }
}

/** Tells the user if the broker defaults to several replicas. The benchmark used just one, to keep runs comparable. */
async function noteDefaultReplicas (cluster: Session['cluster']): Promise<void> {
  const { byDefault, planTopic } = await import('../topic/topic-plan.ts')
  const { replicas } = await planTopic(cluster, 'ringmq-bench-default', { partitions: 1, replicas: byDefault })
    .catch(() => ({ replicas: byDefault }))
  if (replicas > 1) printNote(`note: this run had 1 replica; for the broker's default, pass --replicas ${replicas}`)
}

/** Whether the run fell clearly short of --rate. A few missing requests per connection may be mere chance. */
function missesRate (reached: number, { load: { rate, connections, batch }, durationMs }: BenchOptions): boolean {
  return reached < 0.9 * rate && (rate - reached) * durationMs / 1000 > 3 * connections * batch
}

/** Returns the target for --compare. It uses --compare-profile, and never the first broker's credentials. */
async function comparedTarget (brokers: readonly HostPort[], { compareProfile }: BenchFlags): Promise<LoadTarget> {
  const named = { list: brokers.map(formatAddress), from: 'flag' } as const
  const { profile, flags } = chooseTarget({ profile: compareProfile ?? '' }, named)
  return { brokers, credentials: await credentialsOf(profile), targetFlags: flags }
}

/** Measures the brokers alternately in each round, so that other load on the machine affects them equally. */
async function measureAll (subjects: readonly Subject[], options: BenchOptions): Promise<void> {
  const { measure, reach } = await import('./round.ts')
  // Report a wrong address before measuring anything.
  for (const { target } of subjects) await reach(target, options)
  const stop = new StopSignal()
  const progress = await showProgress('{broker} [{bar}] {percentage} %  {rate} messages/s', 100, {
    broker: subjects[0]!.name,
    rate: '0'
  })
  try {
    for (let round = 0; round < options.rounds; round++) {
      for (const { name, target, rounds } of subjects) {
        rounds.push(
          await measure(
            target,
            options,
            (share, rate) => progress?.update(Math.round(share * 100), { broker: name, rate: whole(rate) }),
            stop.signal
          )
        )
      }
    }
  } catch (error) {
    throw stop.code === undefined ? error : new CliError('stopped', stop.code)
  } finally {
    progress?.stop()
    stop.release()
  }
}

/** Returns the median of each field separately. */
function medianOf (rounds: readonly Measured[]): Measured {
  const names = Object.keys(rounds[0]!) as Array<keyof Measured>
  const median = (name: keyof Measured): number | null =>
    rounds.map(round => round[name]).sort((a, b) => (a ?? 0) - (b ?? 0))[Math.floor((rounds.length - 1) / 2)]!
  return Object.fromEntries(names.map(name => [name, median(name)])) as unknown as Measured
}

function describeOptions (
  {
    load: { work, threads, connections, valueBytes, rate, inFlight, batch, acks, compression },
    durationMs,
    warmUpMs,
    rounds,
    partitions,
    replicas
  }: BenchOptions
): object {
  const forAll = { work, durationMs, warmUpMs, rounds, threads, connections, valueBytes, rate }
  return work === 'jobs'
    ? forAll
    : { ...forAll, partitions, replicas, inFlight, batch, acks: acks === -1 ? 'all' : acks, compression }
}

type Ratio = { readonly [K in keyof Measured]: number | null }

const ratioOf = (first: Measured, second: Measured): Ratio =>
  Object.fromEntries(
    (Object.keys(first) as Array<keyof Measured>)
      .map(name => [name, first[name] === null || !second[name] ? null : first[name] / second[name]])
  ) as unknown as Ratio

function printResults (
  work: Work,
  results: ReadonlyArray<Measured & { readonly broker: string }>,
  ratio: Ratio | undefined
): void {
  const what = work === 'jobs' ? 'jobs/s' : 'messages/s'
  const table = new Table(['broker', what, 'bytes/s', 'p50 ms', 'p99 ms', 'p99.9 ms', 'cores busy', `${what} per core`])
  for (const { broker, messagesPerSecond, bytesPerSecond, p50Ms, p99Ms, p999Ms, cores, messagesPerCore } of results) {
    table.push([
      broker,
      whole(messagesPerSecond),
      formatBytes(Math.round(bytesPerSecond)),
      short(p50Ms),
      short(p99Ms),
      short(p999Ms),
      cores === null ? 'unknown' : short(cores),
      messagesPerCore === null ? 'unknown' : whole(messagesPerCore)
    ])
  }
  if (ratio !== undefined) {
    const times = (value: number | null): string => value === null ? 'unknown' : `× ${short(value)}`
    table.push([
      'first to second',
      ...(['messagesPerSecond', 'bytesPerSecond', 'p50Ms', 'p99Ms', 'p999Ms', 'cores', 'messagesPerCore'] as const).map(
        name => times(ratio[name])
      )
    ])
  }
  console.log(table.toString())
}
