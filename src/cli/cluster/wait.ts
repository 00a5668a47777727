/** Waits for background work of the cluster, and shows a progress bar on a terminal. */
import { setTimeout } from 'node:timers/promises'
import { systemClock } from '../../base/clock.ts'
import { parseDuration } from '../../base/text/units.ts'
import { type Coverage, hiddenText } from '../../client/admin/rebalancer.ts'
import { retrying } from '../../client/deadlines.ts'
import { CliError, exitCode } from '../failure.ts'
import { printNote } from '../terminal/output.ts'
import { type Progress, showProgress } from '../terminal/progress.ts'
import { commandLine, type TargetFlags } from '../command-line.ts'

const pollMs = 500

export interface WaitOptions extends TargetFlags {
  readonly waitTimeout: string
  /** The time within which a broker must respond to each poll. */
  readonly timeoutMs: number
}

/**
 * Says what a plan leaves out.
 * @param hasWaited  whether the command has waited for the plan's end, which its caller takes for that of all the work
 */
export function reportCoverage ({ hiddenPartitions }: Coverage, hasWaited = false): void {
  if (hiddenPartitions === undefined) return
  if (hasWaited) throw new CliError(hiddenText('the plan', hiddenPartitions), exitCode.denied)
  printNote(`warning: ${hiddenText('the plan', hiddenPartitions)}`)
}

/**
 * Waits until `left`, which counts the partitions that are still moving, returns 0. Failed polls are retried, so
 * brokers may restart in the meantime.
 *
 * @param total  the value of `left` before any work is done, or 0 to use its first result
 * @throws CliError  the wait timed out; the cluster continues the work
 */
export async function waitUntilNone (
  left: () => Promise<number>,
  { waitTimeout, timeoutMs, targetFlags }: WaitOptions,
  total = 0
): Promise<void> {
  const waitMs = parseDuration(waitTimeout)
  if (waitMs === undefined) {
    throw new CliError(
      `--wait-timeout: ${JSON.stringify(waitTimeout)} is not allowed; allowed: a duration such as 30s, 10m or 1h`,
      exitCode.usage
    )
  }
  const deadlineMs = systemClock.monotonicMs() + waitMs
  let bar: Progress | undefined
  try {
    for (;;) {
      const count = await retrying(timeoutMs, left, () => true)
      total = Math.max(total, count)
      bar ??= await showProgress('{bar} {value}/{total} partitions', total)
      bar?.update(total - count)
      if (count === 0) return
      if (systemClock.monotonicMs() > deadlineMs) {
        throw new CliError(
          `${count} of ${total} are still moving after ${waitTimeout}; the cluster continues to move them; see ${
            commandLine('cluster status', { targetFlags })
          }`,
          exitCode.timedOut
        )
      }
      await setTimeout(pollMs)
    }
  } finally {
    bar?.stop()
  }
}
