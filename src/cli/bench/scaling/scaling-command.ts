/** `ringmq bench scaling` measures a fresh broker for each thread count, and optionally another one to compare. */
import { writeFileSync } from 'node:fs'
import { formatAddress, type HostPort } from '../../../base/address.ts'
import { brokerRuntimeProblem } from '../../../base/node-version.ts'
import { usableCores } from '../../../runtime/linux/cpu-quotas.ts'
import { brokerFlag } from '../../command-line.ts'
import { CliError, describeFailure } from '../../failure.ts'
import { printJson, printLine, printNote } from '../../terminal/output.ts'
import { showProgress } from '../../terminal/progress.ts'
import { StopSignal } from '../../terminal/stop-signal.ts'
import { plural } from '../../terminal/table.ts'
import type { LoadTarget } from '../load.ts'
import { measure, type OnProgress, reach } from '../round.ts'
import { medianRound } from '../summary.ts'
import { whole } from '../wording.ts'
import { svgChart, textChart } from './chart.ts'
import { limitOf, UsageObserver } from './limit.ts'
import { withOwnBroker } from './own-broker.ts'
import { fitToDisk, type Plan, planScaling, type ScalingFlags, type Step } from './plan.ts'
import { headingOf, jsonOf, legendOf, notesOf, panelsOf, type Result, tableOf } from './report.ts'

/** A row of the benchmark's result table: one broker setup, and its measurement from each repetition so far. */
interface Row {
  readonly step: Step
  /** The addresses given with --compare, or undefined if the command starts the broker to measure. */
  readonly other: readonly HostPort[] | undefined
  readonly rounds: Result[]
}

/** The --compare broker gets unmeasured runs until its rate is steady, because a JVM takes long to warm up. */
const warming = { warmUpsPerRun: 5, runsMax: 8, steadyGain: 1.05 }
const chartColumnsMax = 100

export async function benchScaling (flags: ScalingFlags): Promise<void> {
  if (brokerRuntimeProblem !== undefined) throw new CliError(brokerRuntimeProblem)
  const plan = planScaling(flags, usableCores())
  const { compare } = plan.steps[0]!
  if (compare !== undefined) {
    await reach(targetOf(compare), plan.steps[0]!).catch((error: unknown) => {
      const { text, code } = describeFailure(error)
      throw new CliError(`--compare needs a running broker without TLS or login: ${text}`, code)
    })
  }
  const others = compare === undefined ? [undefined] : [undefined, compare]
  const rows = plan.steps.flatMap(step => others.map((other): Row => ({ step, other, rounds: [] })))
  if (flags.json !== true) headingOf(plan).forEach(printLine)
  try {
    await measureAll(rows, plan)
  } finally {
    // The rows that were finished before Ctrl-C or a failure are still worth having.
    const results = rows.filter(({ rounds }) => rounds.length > 0).map(medianOf)
    if (results.length > 0) print(results, plan, flags)
  }
}

const targetOf = (brokers: readonly HostPort[]): LoadTarget => ({
  brokers,
  credentials: {},
  targetFlags: brokerFlag(brokers.map(formatAddress))
})

const medianOf = ({ rounds, step }: Row): Result => ({
  ...rounds[medianRound(rounds, step.load)]!,
  rounds: rounds.flatMap(result => result.rounds)
})

/** Measures every configuration once per round, so that other load on the machine affects them all equally. */
async function measureAll (rows: readonly Row[], plan: Plan): Promise<void> {
  const first = plan.steps[0]!
  const runs = Array.from({ length: first.rounds }, () => rows).flat()
  const stop = new StopSignal()
  const progress = await showProgress('[{bar}] {percentage} %  {status}', runs.length, { status: 'starting' })
  try {
    await warmCompared(plan, (_, rate) => progress?.update(0, { status: `warming up: ${whole(rate)}/s` }), stop.signal)
    for (const [index, row] of runs.entries()) {
      const { step, other } = row
      const name = other?.map(formatAddress).join() ?? plural(step.brokerThreads, 'thread')
      const onProgress: OnProgress = (share, rate) =>
        progress?.update(index + share, { status: `${name}: ${whole(rate)}/s` })
      const run = async (...brokers: HostPort[]): Promise<Result> =>
        await measureRow(row, brokers, plan, onProgress, stop.signal)
      stop.signal.throwIfAborted()
      row.rounds.push(
        await (other === undefined ? withOwnBroker(step.brokerThreads, plan, stop.signal, run) : run(...other))
      )
    }
    progress?.update(runs.length, { status: 'done' })
  } catch (error) {
    throw stop.code === undefined ? error : new CliError('stopped', stop.code)
  } finally {
    progress?.stop()
    stop.release()
  }
}

async function warmCompared (plan: Plan, onProgress: OnProgress, signal: AbortSignal): Promise<void> {
  const first = plan.steps[0]!
  if (first.compare === undefined || first.warmUpMs === 0) return
  const step = { ...first, warmUpMs: 0, durationMs: warming.warmUpsPerRun * first.warmUpMs }
  for (let run = 0, lastRate = 0; run < warming.runsMax; run++) {
    const { measured } = await measure(targetOf(first.compare), fitToDisk(step, plan), onProgress, signal)
    if (measured.messagesPerSecond < warming.steadyGain * lastRate) return
    lastRate = measured.messagesPerSecond
  }
}

export async function measureRow (
  { step, other }: Omit<Row, 'rounds'>,
  brokers: readonly HostPort[],
  plan: Plan,
  onProgress: OnProgress,
  signal: AbortSignal
): Promise<Result> {
  const isCompared = other !== undefined
  const observer = new UsageObserver(isCompared ? undefined : {})
  const round = await measure(
    targetOf(brokers),
    { keepsTopic: !isCompared, ...fitToDisk(step, plan), observer },
    onProgress,
    signal
  )
  const { measured, measuredMs, flush } = round
  const { brokerThreads } = isCompared ? round : step
  const { threads: clientThreads, connections } = step.load
  const usage = observer.usage!
  // The measurement of idle cores always counts at least one core as busy. So the CPU usage of other programs can be
  // derived from it only if more than one core is busy.
  const busyCores = plan.cores - usage.idleCores
  const otherCores = busyCores > 1 ? busyCores - usage.clientCores - (measured.cores ?? NaN) : NaN
  return {
    broker: isCompared ? brokers.map(formatAddress).join() : 'RingMQ',
    isCompared,
    brokerThreads,
    flush,
    partitions: step.partitions,
    connections,
    clientThreads,
    measuredMs,
    ...measured,
    clientCores: usage.clientCores,
    otherCores: Number.isFinite(otherCores) ? Math.max(0, otherCores) : null,
    limit: limitOf({
      ...usage,
      machineCores: plan.cores,
      clientThreads,
      brokerThreads,
      brokerCores: measured.cores,
      isSynced: flush === 'always' && step.load.work !== 'consume'
    }),
    rounds: [measured]
  }
}

function print (results: readonly Result[], plan: Plan, { json, svg }: ScalingFlags): void {
  const panels = panelsOf(results)
  const notes = notesOf(plan, results)
  const footer = [...legendOf(results), ...notes]
  if (json === true) {
    printJson(jsonOf(plan, results))
    notes.forEach(printNote)
  } else {
    console.log(
      `\n${tableOf(results)}\n\n${textChart(panels, Math.min(process.stdout.columns || 80, chartColumnsMax))}\n`
    )
    footer.forEach(printLine)
  }
  if (svg !== undefined) writeFileSync(svg, svgChart(panels, [...headingOf(plan), '', ...footer]))
}
