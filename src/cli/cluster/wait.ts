/**
 * The one way in which the `cluster` commands wait: they poll with requests that change nothing, show a progress bar
 * on a terminal, and in the end compare the cluster with what they were asked for.
 */
import { setTimeout } from 'node:timers/promises'
import { systemClock } from '../../base/clock.ts'
import { keyOf } from '../../client/admin/cluster-admin.ts'
import { drainOutcome, type Goal, outcomeOf } from '../../client/admin/move-outcomes.ts'
import { PlacementReader, type PlacementView } from '../../client/admin/placement-view.ts'
import { type Coverage, hiddenText } from '../../client/admin/rebalancer.ts'
import { isRetriable } from '../../client/deadlines.ts'
import { ConnectionError } from '../../client/errors/connection-error.ts'
import type { MoveWait } from '../../protocol/domain/placement/move-waits.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import { printNote, printWarning } from '../terminal/output.ts'
import { type Progress, showProgress, warnOverProgress } from '../terminal/progress.ts'
import { plural } from '../terminal/table.ts'
import { commandLine } from '../command-line.ts'
import { parseSpan } from '../terminal/times.ts'
import { reasonText } from './cluster-view.ts'

const pollMs = 500
/** A reason to wait is shown once it has lasted for this many polls, so that an election passes without a word. */
const reasonPolls = 4
/** The most partitions or topics that a message names. */
const namedMax = 3

export interface WaitFlags {
  readonly wait?: boolean
  /** How long a command waits at most if --wait is given. */
  readonly waitTimeout: string
}

/** What a view of the cluster leaves to wait for. */
interface Remainder {
  /** The number of partitions that have yet to arrive. */
  readonly count: number
  /** What else the command waits for once they have. */
  readonly obstacle?: string | undefined
  /** Why moves do not advance; by default those of the whole cluster. */
  readonly waits?: readonly MoveWait[] | undefined
}

/**
 * Says what a plan leaves out.
 * @param hasWaited  whether the command has waited for the plan's end, which its caller takes for that of all the work
 */
export function reportCoverage ({ hiddenPartitions }: Coverage, hasWaited = false): void {
  if (hiddenPartitions === undefined) return
  if (hasWaited) throw new CliError(hiddenText('the plan', hiddenPartitions), exitCode.denied)
  printWarning(hiddenText('the plan', hiddenPartitions))
}

export class Wait {
  readonly reader: PlacementReader
  readonly #session: Session
  readonly #timeout: string
  readonly #timeoutMs: number

  /** @throws CliError  --wait-timeout is invalid, so create this before the command changes anything */
  constructor (session: Session, { waitTimeout }: WaitFlags) {
    this.reader = new PlacementReader(session.cluster)
    this.#session = session
    this.#timeout = waitTimeout
    this.#timeoutMs = parseSpan('--wait-timeout', waitTimeout)
  }

  /**
   * Waits until none of these moves is waiting or running.
   * @param awaitsPlan  whether to wait for all other moves of the controller's plan too
   * @param awaitsVoters  whether to wait until the surplus voters have given up their votes
   * @returns the number that have arrived; the topics of the others were deleted
   * @throws CliError  a partition is not where it should be
   */
  async forMoves (goals: readonly Goal[], awaitsPlan = false, awaitsVoters = false): Promise<number> {
    const byOutcome = (view: PlacementView) => Object.groupBy(goals, goal => outcomeOf(goal, view))
    const view = await this.#poll(goals.length === 1 ? [goals[0]!.topic] : null, goals.length, view => ({
      count: Math.max(byOutcome(view).open?.length ?? 0, awaitsPlan ? view.plannedCount : 0),
      obstacle: awaitsVoters && view.surplusVoters > 0 ? 'the metadata group still has surplus voters' : undefined,
      // The list of moves has no reason for one that is only planned.
      waits: goals.every(goal => view.partitions.get(keyOf(goal))?.isMoving)
        ? goals.flatMap(goal => view.partitions.get(keyOf(goal))!.waitsFor ?? [])
        : undefined
    }))
    const { arrived = [], missed = [], deleted = [] } = byOutcome(view)
    const topics = [...new Set(deleted.map(({ topic }) => topic))]
    for (const topic of topics) {
      // A topic also vanishes from the view if the client loses its right to it. The lookup by name is then denied.
      await this.#session.cluster.existingTopics([topic])
      printNote(`note: topic ${topic} was deleted meanwhile`)
    }
    if (missed.length === 0) return arrived.length
    const places = missed.slice(0, namedMax).map(goal => {
      const { target, isMoving } = view.partitions.get(keyOf(goal))!
      return `${keyOf(goal)} ${isMoving ? 'goes to' : 'is on'} ${target.join(' ')} instead of ${goal.to.join(' ')}`
    })
    throw new CliError(
      `${missed.length} of ${plural(goals.length, 'partition')} did not arrive, because a move was cancelled, or ` +
        `replaced by another move or a drain: ${places.join(', ')}${missed.length > namedMax ? ', …' : ''}`,
      exitCode.rejected
    )
  }

  /**
   * Waits until a draining broker may be stopped.
   * @returns whether the broker is still in the cluster
   * @throws CliError  the drain was undone
   */
  async forDrain (id: number, label: string): Promise<boolean> {
    const view = await this.#poll(null, 0, view => {
      const outcome = drainOutcome(id, view)
      if (outcome.kind === 'undone') {
        throw new CliError(`the drain of broker ${label} was undone, and it takes partitions again`, exitCode.rejected)
      }
      if (outcome.kind !== 'draining') return { count: 0 }
      const obstacle = `broker ${label} is empty, but the voters of the metadata have no majority without it`
      return { count: outcome.replicasLeft, obstacle: outcome.isVoteNeeded ? obstacle : undefined }
    })
    return drainOutcome(id, view).kind !== 'removed'
  }

  /**
   * Returns the first view that leaves nothing to wait for. It outlasts restarts and a change of the controller.
   * @throws CliError  the wait timed out; the cluster continues the work
   */
  async #poll (
    topics: readonly string[] | null,
    total: number,
    remainderOf: (view: PlacementView) => Remainder
  ): Promise<PlacementView> {
    const deadlineMs = systemClock.monotonicMs() + this.#timeoutMs
    const isLate = (): boolean => systemClock.monotonicMs() > deadlineMs
    let bar: Progress | undefined
    let hasWarned = false
    let reasons = new Map<string, number>()
    try {
      for (;; await setTimeout(pollMs)) {
        const view = await this.reader.read(topics).catch((error: Error) => {
          const isUnreachable = error instanceof ConnectionError && error.code !== 'TIMEOUT'
          if (!isRetriable(error) || isUnreachable || isLate()) throw error
          if (!hasWarned) warnOverProgress(`the progress is unknown (${error.message}); still waiting`)
          hasWarned = true
        })
        if (view === undefined) continue
        const { count, obstacle, waits = view.status.waitingMoves } = remainderOf(view)
        total = Math.max(total, count)
        bar ??= await showProgress('{bar} {value}/{total} partitions', total)
        bar?.update(total - count)
        if (count === 0 && obstacle === undefined) return view
        reasons = new Map(
          waits.map(wait => reasonText(wait, view.status)).map(text => [text, (reasons.get(text) ?? 0) + 1])
        )
        for (const [text, polls] of reasons) if (polls === reasonPolls) warnOverProgress(`moves wait for ${text}`)
        if (!isLate()) continue
        const why = Array.from(reasons.keys(), text => `; moves wait for ${text}`).join('')
        const state = count === 0
          ? `${obstacle} after ${this.#timeout}`
          : `${count} of ${total} are still moving after ${this.#timeout}; the cluster continues to move them`
        throw new CliError(
          `${state}${why}; see ${commandLine('cluster status', this.#session.config)}`,
          exitCode.timedOut
        )
      }
    } finally {
      bar?.stop()
    }
  }
}
