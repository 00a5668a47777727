/** `ringmq bench` puts load on one broker, or on two in turn, and prints the results. */
import { defaultPort, formatAddress, type HostPort, parseBroker } from '../../base/address.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { LoadTarget, Work } from './load.ts'
import { type BenchFlags, benchOptions, type BenchOptions } from './options.ts'
import type { Measured, Round } from './round.ts'
import { type RunLimit, runLimitOf, UsageObserver } from './scaling/limit.ts'
import { figures, medianRound, rangeOf, type Ratio, type RatioRange, ratiosOf } from './summary.ts'
import { brokerText, short, whole, workloadText } from './wording.ts'
import type { Session } from '../client-session.ts'
import { CliError, usageError } from '../failure.ts'
import { credentialsOf } from '../profiles/profile.ts'
import { chooseTarget } from '../profiles/target.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { Table } from '../terminal/table.ts'

interface Subject {
  readonly name: string
  readonly target: LoadTarget
  readonly rounds: Array<Round & { readonly limit: RunLimit }>
}

const limitTexts: Readonly<Record<RunLimit, string>> = {
  thread: 'a thread of the broker was saturated, so the rate per core is its capacity for this load',
  client: 'the client was saturated, so this is no capacity; raise --client-threads',
  cores: "the client's machine had no idle core, so the rate may be no capacity",
  rate: 'the rate was set by --rate, so this is no capacity',
  load: 'the broker waited for requests, its disk or its replicas, so this is no capacity; raise --connections',
  unknown: 'the broker does not show how busy it was, so this may be no capacity'
}

export async function bench ({ config, credentials, cluster }: Session, work: Work, flags: BenchFlags): Promise<void> {
  const options = benchOptions(work, flags, config.timeoutMs)
  if (isTooShort(options)) throw usageError('the run is too short for one request on each connection; raise --duration')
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
  const measured = subjects.map(({ rounds }) => rounds.map(round => round.measured))
  const ratios = measured[1] && ratiosOf(measured[0]!, measured[1])
  const median = medianRound(ratios ?? measured[0]!, options.load)
  const results = subjects.map(({ name, rounds }, index) => ({
    broker: name,
    brokerThreads: rounds[0]!.brokerThreads,
    flush: rounds[0]!.flush,
    ...rounds[median]!.measured,
    limit: rounds[median]!.limit,
    rounds: measured[index]!
  }))
  const comparison = ratios && { ratio: ratios[median]!, ratioRange: rangeOf(ratios) }
  noteFlushes(results, options)
  if (flags.json === true) return printJson({ ...describeOptions(options), results, ...comparison })
  console.log(workloadText(options))
  if (work !== 'jobs') {
    for (const result of results) printLine(`broker    ${result.broker}: ${brokerText(result)}`)
  }
  for (const { broker, limit } of results) printLine(`limit     ${broker}: ${limitTexts[limit]}`)
  printResults(options, results, comparison)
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

/** Tells the user if a broker has not followed --flush, or if only one of two brokers had to sync its writes. */
function noteFlushes (results: ReadonlyArray<{ broker: string, flush: string | null }>, options: BenchOptions): void {
  const known = results.filter(({ flush }) => flush !== null)
  if (options.flush !== undefined) {
    for (const { broker, flush } of known) {
      if (flush !== options.flush) printNote(`note: ${broker} has kept its own setting, which is flush ${flush}`)
    }
  } else if (options.load.work !== 'consume' && known.some(({ flush }) => flush !== known[0]!.flush)) {
    printNote('note: the brokers differ in durability; to make them equal, pass --flush os or --flush always')
  }
}

const isTooShort = ({ load: { rate, connections, batch }, durationMs }: BenchOptions): boolean =>
  rate > 0 && rate * durationMs / 1000 < connections * batch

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
        const observer = new UsageObserver(target.credentials)
        const measured = await measure(
          target,
          { ...options, observer },
          (share, rate) => progress?.update(Math.round(share * 100), { broker: name, rate: whole(rate) }),
          stop.signal
        )
        rounds.push({ ...measured, limit: runLimitOf(observer.usage!, options.load) })
      }
    }
  } catch (error) {
    throw stop.code === undefined ? error : new CliError('stopped', stop.code)
  } finally {
    progress?.stop()
    stop.release()
  }
}

function describeOptions (
  {
    load: { work, threads, connections, valueBytes, rate, inFlight, batch, acks, compression, isCompacted },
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
    : { ...forAll, partitions, replicas, inFlight, batch, acks: acks === -1 ? 'all' : acks, compression, isCompacted }
}

function printResults (
  { load: { work }, rounds }: BenchOptions,
  results: ReadonlyArray<Measured & { readonly broker: string }>,
  comparison: { readonly ratio: Ratio, readonly ratioRange: RatioRange } | undefined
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
  const pushRatio = (title: string, ratio: Ratio): void => {
    table.push([title, ...figures.map(name => ratio[name] === null ? 'unknown' : `× ${short(ratio[name])}`)])
  }
  if (comparison !== undefined) pushRatio('first to second', comparison.ratio)
  if (comparison !== undefined && rounds > 1) {
    pushRatio('lowest ratio', comparison.ratioRange.lowest)
    pushRatio('highest ratio', comparison.ratioRange.highest)
  }
  console.log(table.toString())
}
