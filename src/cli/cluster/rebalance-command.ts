/** Implements `ringmq cluster rebalance`. */
import { formatBytes, parseByteRate } from '../../base/text/units.ts'
import { ClusterAdmin, type ClusterStatus, keyOf } from '../../client/admin/cluster-admin.ts'
import { goalsOf, plannedIn, runningIn } from '../../client/admin/move-outcomes.ts'
import { type RebalancePlan, Rebalancer, replicasMax } from '../../client/admin/rebalancer.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { usageError } from '../failure.ts'
import { printResult, printWarning } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { reject } from '../terminal/times.ts'
import { noteLostFolders, planAsText, progressLines, waitLines } from './cluster-view.ts'
import { reportCoverage, Wait, type WaitFlags } from './wait.ts'

export interface RebalanceFlags extends ClientFlags, WaitFlags {
  readonly execute?: boolean
  readonly dryRun?: boolean
  readonly cancel?: boolean
  readonly throttle?: string
}

export async function rebalance (session: Session, flags: RebalanceFlags): Promise<void> {
  const { cluster, config } = session
  const { replicas, bytesPerSecond } = parse(flags)
  const status = await new ClusterAdmin(cluster).status()
  const [rebalancer, wait] = [new Rebalancer(cluster, status), new Wait(session, flags)]
  if (flags.cancel === true) return await cancel(rebalancer, wait, flags)
  const executed = flags.execute === true
  let plan = await rebalancer.plan(replicas)
  const before = flags.wait === true ? await wait.reader.read() : undefined
  if (executed) plan = await rebalancer.execute(plan, bytesPerSecond)
  if (plan.ignoredThrottle !== undefined) printWarning(plan.ignoredThrottle)
  const progress = await rebalancer.progress()
  console.log(
    flags.json === true
      ? JSON.stringify({ executed, ...plan })
      : [
        ...planLines(plan, progress.left > 0),
        ...fullLines(status),
        ...progressLines(progress),
        ...executed ? [] : waitLines(status)
      ].join('\n')
  )
  noteLostFolders(status)
  if (!executed && plan.moves.length + plan.surplusVoters > 0) {
    printResult(flags, 'nothing has changed; to run this plan, repeat the command with --execute')
  }
  // The plan may be empty by now because its moves were dropped, so the goals decide whether to wait.
  const goals = before === undefined ? [] : goalsOf([...plannedIn(before), ...executed ? plan.moves : []], before)
  const awaitsVoters = executed && flags.wait === true && plan.surplusVoters > 0
  if (progress.left + goals.length === 0 && !awaitsVoters) return reportCoverage(plan, executed && flags.wait)
  reportCoverage(plan)
  if (flags.wait !== true) return printResult(flags, `to follow it, see ${commandLine('cluster status', config)}`)
  await wait.forMoves(goals, true, awaitsVoters)
  if (executed) reportCoverage(plan, true)
  printResult(flags, 'the rebalance has ended')
}

async function cancel (rebalancer: Rebalancer, wait: Wait, flags: RebalanceFlags): Promise<void> {
  const planned = new Set(flags.wait === true ? plannedIn(await wait.reader.read()).map(keyOf) : [])
  const cancelled = await rebalancer.cancel()
  if (flags.json === true) console.log(JSON.stringify({ cancelled }))
  else printResult(flags, cancelled === 0 ? 'no rebalance is running' : `cancelled ${plural(cancelled, 'move')}`)
  if (planned.size === 0) return
  const view = await wait.reader.read()
  await wait.forMoves(goalsOf(runningIn(view).filter(move => planned.has(keyOf(move))), view))
  printResult(flags, 'the unfinished moves are taken back')
}

function planLines (plan: RebalancePlan, isRunning: boolean): string[] {
  const { moves, bytes, surplusVoters, absentBrokers, hiddenPartitions } = plan
  const which = `${isRunning ? 'further ' : ''}${hiddenPartitions === undefined ? '' : 'visible '}`
  return [
    ...moves.length === 0
      ? [`no ${which}partition needs to move`]
      : [`the plan changes ${plural(moves.length, 'partition')} and copies ${formatBytes(bytes)}`, planAsText(moves)],
    ...surplusVoters === 0 ? [] : [`the metadata group gives up ${plural(surplusVoters, 'surplus voter')}`],
    ...absentBrokers.map(id => `broker ${id} is unavailable, and neither gets nor loses replicas`)
  ]
}

const fullLines = ({ brokers }: ClusterStatus): string[] =>
  brokers.filter(({ isFull }) => isFull).map(({ nodeId }) => `broker ${nodeId} is full, and gets new replicas last`)

function parse (flags: RebalanceFlags): { replicas: number | undefined, bytesPerSecond: number | undefined } {
  if (flags.cancel === true && (flags.execute ?? flags.dryRun ?? flags.replicas ?? flags.throttle) !== undefined) {
    throw usageError('--cancel excludes --execute, --dry-run, --replicas and --throttle')
  }
  if (flags.execute === true && flags.dryRun === true) throw usageError('--dry-run and --execute exclude each other')
  if (flags.throttle !== undefined && flags.execute !== true) {
    throw usageError('--throttle needs --execute, also to change the rate of a running rebalance')
  }
  const replicas = flags.replicas === undefined ? undefined : Number(flags.replicas)
  if (replicas !== undefined && !(Number.isInteger(replicas) && replicas >= 1 && replicas <= replicasMax)) {
    reject('--replicas', flags.replicas!, `a whole number from 1 to ${replicasMax}`)
  }
  const bytesPerSecond = parseByteRate(flags.throttle)
  if (flags.throttle !== undefined && !Number.isSafeInteger(bytesPerSecond)) {
    reject('--throttle', flags.throttle, 'bytes per second, such as 50MB, or 0 for no limit')
  }
  return { replicas, bytesPerSecond }
}
