/** Waiting, with a bar where somebody watches, for work that a cluster does by itself. */
import { setTimeout } from 'node:timers/promises'
import { systemClock } from '../../base/clock.ts'
import { parseDuration } from '../../base/text/units.ts'
import { retrying } from '../../client/deadlines.ts'
import { CliError, exitCode } from '../failure.ts'
import { type Progress, showProgress } from '../terminal/progress.ts'
import { commandLine } from '../command-line.ts'

const pollMs = 500

export interface WaitOptions {
  readonly waitTimeout: string
  /** Within this somebody must answer. */
  readonly timeoutMs: number
  readonly brokers: readonly string[]
}

/**
 * Resolves when `left` says 0. Brokers that come and go meanwhile do not matter.
 *
 * @param total  what `left` says when nothing is done yet; 0: what it says first
 * @throws CliError  the time is up; the cluster goes on all the same
 */
export async function waitUntilNone (
  left: () => Promise<number>,
  { waitTimeout, timeoutMs, brokers }: WaitOptions,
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
          `${count} of ${total} are still on their way after ${waitTimeout}, and go on; see ${
            commandLine('cluster status', brokers)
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
