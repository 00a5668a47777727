/** `ringmq bench capacity` finds the loads that fill one thread of a syncing broker, and prints what a core gives. */
import { brokerRuntimeProblem } from '../../../base/node-version.ts'
import { version } from '../../../base/package-version.ts'
import { formatBytes } from '../../../base/text/units.ts'
import { usableCores } from '../../../runtime/linux/cpu-quotas.ts'
import { CliError } from '../../failure.ts'
import { printJson, printLine, printNote } from '../../terminal/output.ts'
import { showProgress } from '../../terminal/progress.ts'
import { StopSignal } from '../../terminal/stop-signal.ts'
import { tableText } from '../../terminal/table.ts'
import { medianRound } from '../summary.ts'
import { flushText, timeText, whole } from '../wording.ts'
import type { Limit } from './limit.ts'
import { withOwnBroker } from './own-broker.ts'
import { type Plan, planScaling, type ScalingFlags, type Step } from './plan.ts'
import { dataText, known, machineOf, machineText, notesOf, type Result } from './report.ts'
import { measureRow } from './scaling-command.ts'

/** Each has the numbers of connections to try, in ascending order. */
const workloads = [
  { name: 'small messages', size: '100', batch: '1', isRead: false, connections: [16, 64, 256] },
  { name: 'batches', size: '1KiB', batch: '16', isRead: false, connections: [4, 16, 64] },
  { name: 'reads', size: '1KiB', batch: '16', isRead: true, connections: [2, 4, 8] }
] as const
type Workload = typeof workloads[number]

/** More connections count as a heavier load only if they raise the rate by this factor. */
const gainMin = 1.15
/**
 * Rounds are short, so that each reuses the page cache that the previous one has freed: in a virtual machine, new
 * memory can triple the cost of a write. They exceed a second, because the broker samples its threads that often.
 */
const timing = { duration: '1200ms', warmUp: '1s', rounds: '7' }

const explanations: Readonly<Record<Limit, string>> = {
  broker: "The broker's thread was saturated, so this is its capacity.",
  cores: 'The broker and its client used all cores. The rate per core still holds.',
  client: 'The client could not fill the broker. The rate per core is an estimate of its capacity.',
  disk: 'The disk could take no more. A core needs a faster disk for its rate; try one with --dir.',
  uneven: 'The load was uneven, so this is no capacity.',
  load: 'More connections did not raise the rate, although nothing was saturated. The rate per core is an estimate.',
  unknown: 'The broker did not show what it waited for. The rate per core is an estimate.'
}

type Row = Result & { readonly workload: string, readonly valueBytes: number, readonly batch: number }

export async function benchCapacity (flags: ScalingFlags): Promise<void> {
  if (brokerRuntimeProblem !== undefined) throw new CliError(brokerRuntimeProblem)
  const planOf = ({ size, batch, isRead }: Workload, connections: number, isTrial = false): Plan => {
    const fixed = { threads: '1', flush: 'always', size, batch, connections: String(connections) }
    const plan = planScaling({ ...timing, ...flags, ...isTrial && timing, ...fixed }, usableCores())
    const step = plan.steps[0]!
    // Only what is written beforehand uses disk space, however often it is read.
    const space = { filledMax: step.messagesMax! / 2, messagesMax: Infinity }
    const reading: Step = { ...step, ...space, load: { ...step.load, work: 'consume' } }
    return isRead ? { ...plan, steps: [reading] } : plan
  }
  const [first] = workloads.map(workload => planOf(workload, workload.connections.at(-1)!)) as [Plan]
  if (flags.json !== true) {
    printLine(machineText(first))
    printLine(`broker    RingMQ ${version}, 1 thread, ${flushText(first.flush)}, 1 replica`)
    printLine(dataText(first))
    printLine(`time      ${timeText(first.steps[0]!)}`)
  }
  const stop = new StopSignal()
  const progress = await showProgress('[{bar}] {percentage} %  {status}', workloads.length, { status: 'starting' })
  const rows: Row[] = []
  try {
    await withOwnBroker(1, first, stop.signal, async address => {
      for (const [index, workload] of workloads.entries()) {
        const run = async (connections: number, isTrial = false): Promise<Result> => {
          const plan = planOf(workload, connections, isTrial)
          const step = { ...plan.steps[0]!, keepsTopic: false }
          const show = (_: number, rate: number): void =>
            progress?.update(index, { status: `${workload.name}, ${connections} connections: ${whole(rate)}/s` })
          return await measureRow({ step, other: undefined }, [address], plan, show, stop.signal)
        }
        const connections = await saturating(workload.connections, async count => await run(count, true))
        const { rounds: length, load } = planOf(workload, connections).steps[0]!
        const rounds = await Array.fromAsync({ length }, async () => await run(connections))
        const median = rounds[medianRound(rounds, { ...load, rate: Infinity })]!
        const { valueBytes, batch } = load
        rows.push({ workload: workload.name, valueBytes, batch, ...median, rounds: rounds.flatMap(one => one.rounds) })
      }
    })
  } catch (error) {
    throw stop.code === undefined ? error : new CliError('stopped', stop.code)
  } finally {
    progress?.stop()
    stop.release()
  }
  print(rows, first, flags)
}

/**
 * Returns the fewest connections that come close to the highest rate. All counts are tried, so that one disturbed trial
 * cannot end the search. The first run is not counted: it lets V8 compile, and takes the memory of the heaviest load.
 */
export async function saturating (
  counts: readonly number[],
  run: (connections: number) => Promise<Pick<Result, 'messagesPerSecond'>>
): Promise<number> {
  await run(counts.at(-1)!)
  const rates: number[] = []
  for (const connections of counts) rates.push((await run(connections)).messagesPerSecond)
  return counts[rates.findIndex(rate => gainMin * rate >= Math.max(...rates))]!
}

function print (results: readonly Row[], plan: Plan, { json }: ScalingFlags): void {
  // The trials have warmed the broker up.
  const notes = notesOf({ ...plan, steps: [{ ...plan.steps[0]!, warmUpMs: Infinity }] }, results, row => row.workload)
  if (json === true) {
    printJson({ version, machine: machineOf(plan), flush: plan.flush, dir: plan.dir, results })
    return notes.forEach(printNote)
  }
  const table = tableText(results, {
    workload: ({ workload, batch, valueBytes }) => `${workload} (${batch} × ${formatBytes(valueBytes)})`,
    'messages/s per core': row => known(row.messagesPerCore, whole),
    'bytes/s per core': row => known(row.messagesPerCore, rate => formatBytes(Math.round(rate * row.valueBytes))),
    'messages/s': row => whole(row.messagesPerSecond),
    'cores busy': row => known(row.cores, cores => cores.toFixed(2)),
    connections: row => String(row.connections),
    limit: row => row.limit
  })
  console.log(`\n${table}\n`)
  for (const limit of new Set(results.map(row => row.limit))) printLine(`Limit "${limit}": ${explanations[limit]}`)
  notes.forEach(printLine)
}
