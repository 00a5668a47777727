/**
 * The main loop of a group consumer. It reads the assigned partitions, processes each batch and commits its offsets.
 *
 * ```
 *  join -> committed offsets -> batch -> process and commit -> batch …
 *   ^            ^                              |
 *   |            +--- failure: back off --------+
 *   +--- the generation ended and the batch in flight is done, or a topic or the cluster was replaced
 * ```
 */
import { AssignmentOffsets } from './assignment-offsets.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ClusterChangedError } from '../errors/cluster-changed-error.ts'
import { EventLoopTurns } from './event-loop-turns.ts'
import { GroupBeginning } from './group-beginning.ts'
import { GroupMember } from './group-member.ts'
import { Handover } from './handover.ts'
import { type Generation, isGenerationError } from './membership/generation.ts'
import { Subscription } from './membership/subscription.ts'
import type { ConsumerLoopOptions } from './consumer-options.ts'
import type { BeginWork } from './reading.ts'
import { ReadingPass } from './reading-pass.ts'
import { StartOffsets } from './start-offsets.ts'
import { WaitingRetries } from './waiting-retries.ts'
import { failureAtStop, FinalFailure, outlastOutage, FailurePolicy } from './failure-policy.ts'
import type { RunSignals } from '../runs.ts'
import { untilAborted } from '../timers.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

export class ConsumerLoop {
  /** Apart from the client's sends, whose quota or backlog must not delay a commit or a rebalance. */
  readonly #cluster: Cluster
  readonly #options: ConsumerLoopOptions
  readonly #begin: BeginWork
  readonly #signals: RunSignals
  readonly #member: GroupMember
  readonly #subscription: Subscription
  readonly #beginning: GroupBeginning
  readonly #failurePolicy: FailurePolicy
  readonly #turns = new EventLoopTurns()
  readonly #waiting = new WaitingRetries()
  /** The cluster in which the member last joined its group. */
  #clusterId: string | null = null

  constructor (router: TopicRouter, options: ConsumerLoopOptions, begin: BeginWork, signals: RunSignals) {
    this.#cluster = router.cluster.lane('groups')
    this.#options = options
    this.#begin = begin
    this.#signals = signals
    this.#subscription = new Subscription(router, options)
    this.#member = new GroupMember(this.#cluster, options, this.#subscription)
    this.#beginning = new GroupBeginning(this.#cluster, options)
    this.#failurePolicy = new FailurePolicy(options)
  }

  /** Resolves after the stop signal, once the work in flight is committed and this member has left its group. */
  async run (): Promise<void> {
    const { stop } = this.#signals
    const ended = new AbortController()
    try {
      const open = async (): Promise<void> => await this.#beginning.classify(await this.#subscription.open())
      await untilAborted(outlastOutage(open, this.#options.onError, stop), stop)
      this.#subscription.follow(AbortSignal.any([stop, ended.signal]))
      while (!stop.aborted) {
        const generation = await this.#member.join(stop).catch(async error =>
          await this.#failurePolicy.after(error, stop)
        )
        if (generation !== undefined) await this.#serve(generation)
      }
    } finally {
      ended.abort()
      await this.#member.leave()
    }
  }

  /** Reports a change of the cluster since the last join, and forgets what refers to the former one's offsets. */
  #followCluster ({ gained }: Generation): void {
    const [former, { id }] = [this.#clusterId, this.#cluster]
    this.#clusterId = id
    if (former === null || former === id) return
    const { group, control, onError } = this.#options
    control.recreated.replaceAll()
    this.#waiting.forget(gained)
    onError(new ClusterChangedError(former, id, `group ${group} continues from its offsets in the new cluster`))
  }

  /** Consumes the partitions of one generation, until the member has to rejoin the group or stop. */
  async #serve (generation: Generation): Promise<void> {
    const [cluster, options, member, signals] = [this.#cluster, this.#options, this.#member, this.#signals]
    const { stop, expired } = signals
    const ended = AbortSignal.any([generation.over, stop])
    const offsets = new AssignmentOffsets(member, generation, options, signals)
    this.#followCluster(generation)
    this.#waiting.follow(generation)
    const handover = new Handover({ generation, member, offsets, waiting: this.#waiting }, options, expired)
    const starts = new StartOffsets(cluster, handover.assignment, options, this.#beginning, ended)
    const dependencies = { cluster, options, begin: this.#begin, handover, starts, turns: this.#turns, signals }
    try {
      while (!ended.aborted) {
        const revoked = new AbortController()
        const until = AbortSignal.any([ended, revoked.signal])
        try {
          if (this.#beginning.old.size === 0) await untilAborted(this.#beginning.note(), until)
          if (await untilAborted(starts.hasNewTopic(), until) !== false) return
          await new ReadingPass({
            ...dependencies,
            clusterId: this.#clusterId,
            until,
            revokeBatch: () => revoked.abort(),
            onBatchDone: () => this.#failurePolicy.succeeded()
          }).run()
        } catch (error) {
          if (error instanceof FinalFailure) throw error.error
          offsets.rewind()
          if (isGenerationError(error) || error instanceof ClusterChangedError) member.lose(error)
          else if (!until.aborted) await this.#failurePolicy.after(error, until)
          else if (error !== until.reason) this.#failurePolicy.reportOnly(stop.aborted ? failureAtStop(error) : error)
        }
      }
    } finally {
      // A pass that has failed leaves the program's seeks to the next one, which does not come.
      if (!generation.lost.aborted) await untilAborted(handover.seek(generation.owned).catch(options.onError), expired)
      await handover.end()
    }
  }
}
