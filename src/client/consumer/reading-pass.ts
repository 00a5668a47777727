/**
 * Runs one {@link Reading}. Its three loops do not wait for each other, so partitions come and go while others flow:
 *
 * ```
 *  the target:  revoked -> stop fetching -> handlers finish -> commit -> onRevoked;  gained -> onAssigned
 *  the starts:  assigned -> committed offset -> start fetching
 *  the batches: take -> process -> take …
 * ```
 *
 * A `pause` or `seek` ends the pass, and the next one starts without rejoining the group. So no separate code is needed
 * to withdraw messages from a batch. Work that runs one handler at a time gives up partitions in the same way.
 */
import { setMaxListeners } from 'node:events'
import { finishedEndOf } from '../../protocol/finished-list.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { RingMQError } from '../errors/error.ts'
import { MessageFeed } from '../reader/message-feed.ts'
import { fetchTimeoutMs, type Source } from '../reader/partition-fetcher.ts'
import type { RunSignals } from '../runs.ts'
import { sleep, startTimer, untilAborted } from '../timers.ts'
import type { AssignedPartition } from './assignment.ts'
import type { BeginWork, Reading, ReadingWork } from './reading.ts'
import type { ConsumerLoopOptions } from './consumer-options.ts'
import type { EventLoopTurns } from './event-loop-turns.ts'
import { afterPause, outlastOutage } from './failure-policy.ts'
import { partitionName } from './finished-offsets.ts'
import type { Handover } from './handover.ts'
import { LossRecovery } from './loss-recovery.ts'
import { isGenerationError } from './membership/generation.ts'
import type { StartOffsets } from './start-offsets.ts'

export interface PassDependencies {
  readonly cluster: Cluster
  /** The cluster in which the member has joined its group. */
  readonly clusterId: string | null
  readonly options: ConsumerLoopOptions
  readonly begin: BeginWork
  readonly handover: Handover
  readonly starts: StartOffsets
  readonly turns: EventLoopTurns
  readonly signals: RunSignals
  /** Aborted when handlers should finish: the member rejoins or stops, or `revokeBatch` was called. */
  readonly until: AbortSignal
  readonly revokeBatch: () => void
  readonly onBatchDone: () => void
}

export class ReadingPass {
  readonly #dependencies: PassDependencies
  readonly #cluster: Cluster
  readonly #reading: Reading
  readonly #work: ReadingWork
  readonly #losses: LossRecovery
  readonly #failed = new AbortController()
  readonly #interrupted = new AbortController()
  readonly #finished = new AbortController()
  /** The partitions that were added to the feed, until they are given up. */
  readonly #started = new Set<string>()
  /** The partitions that were already paused when they were added, and have not been resumed. */
  readonly #paused = new WeakSet<Source>()
  /** The partitions whose pause has ended this pass. */
  readonly #newlyPaused = new Set<string>()
  /** The partitions of the batch that is being processed. */
  #inBatch: readonly AssignedPartition[] = []

  constructor (dependencies: PassDependencies) {
    const { options, clusterId, handover: { assignment }, turns, until, signals: { expired, refuse } } = dependencies
    const { isolation, onError, control, commits } = options
    const { generation: { topicIds, leaderEpochs: epochs, lost }, offsets } = assignment
    this.#dependencies = dependencies
    // Fetches get their own connections, so that long polls do not block other requests.
    const cluster = this.#cluster = dependencies.cluster.apart(fetchTimeoutMs)
    const onLoss = (error: RingMQError, sources: readonly Source[]): void => this.#losses.noteLoss(error, sources)
    const onShortLog = (source: Source): Promise<void> => this.#losses.dropList(source)
    const onRestart = (source: Source, offset: number): Promise<void> | undefined =>
      this.#losses.restart(source, offset)
    const onStart = commits ? (sources: readonly Source[]) => this.#losses.commitStarts(sources) : undefined
    const feedOptions = { isolation, onLoss, onShortLog, onRestart, onStart, onOutage: onError, rack: cluster.rack }
    const feed = new MessageFeed(cluster, [], { ...feedOptions, topicIds, epochs, clusterId }, offsets.finished)
    const cutoff = AbortSignal.any([lost, expired])
    const ending = AbortSignal.any([until, this.#failed.signal])
    const over = AbortSignal.any([ending, this.#interrupted.signal])
    setMaxListeners(0, over, ending, cutoff) // each running handler may add listeners
    const isPaused = (one: AssignedPartition): boolean => control.isPaused(one)
    const wasPaused = (one: AssignedPartition): boolean => isPaused(one) || this.#newlyPaused.has(partitionName(one))
    this.#reading = { ...assignment, feed, cutoff, turns, ending, over, expired, refuse, isPaused, wasPaused }
    this.#work = dependencies.begin(this.#reading)
    this.#losses = new LossRecovery(this.#reading, {
      commits,
      onError,
      onRewind: source => this.#work.recommit?.(source),
      isInBatch: source => this.#inBatch.some(one => partitionName(one) === partitionName(source))
    })
  }

  /** Resolves when the pass is over, no handler or listener is running, and the finished work is committed. */
  async run (): Promise<void> {
    const { options: { control }, handover } = this.#dependencies
    const { feed, generation, isPaused } = this.#reading
    control.listeners.add(this.#followControl)
    const loops = [this.#followTarget(), this.#followStarts()]
    const loopsEnded = Promise.all(loops.map(async loop => await loop.catch(error => feed.fail(error))))
    try {
      await this.#processBatches()
    } catch (error) {
      if (error instanceof BrokerError && error.code === 'CORRUPT_MESSAGE') await this.#drain()
      const isExcused = this.#inBatch.some(isPaused) && !this.#dependencies.until.aborted && !isGenerationError(error)
      this.#failed.abort()
      throw isExcused ? afterPause(error) : error
    } finally {
      feed.close()
      this.#cluster.close()
      await Promise.resolve(this.#work.finish?.()).finally(async () => {
        // Handlers have run until now, and a throw after a pause must use up no retry.
        control.listeners.delete(this.#followControl)
        this.#finished.abort()
        await Promise.all([loopsEnded, this.#losses.commits])
        await this.#losses.finish(generation.owned)
      })
    }
    await Promise.all(loops)
    await handover.seek(generation.owned)
  }

  async #processBatches (): Promise<void> {
    const { options: { control, messagesMax }, onBatchDone } = this.#dependencies
    const { feed, turns, over } = this.#reading
    for (;;) {
      if (turns.isDue()) await turns.next()
      const batch = await feed.take(this.#work.messagesMax ?? messagesMax, over)
      if (batch === undefined || over.aborted) return
      control.recreated.reach(batch.next)
      this.#inBatch = batch.next
      await this.#work.process(batch)
      this.#inBatch = []
      onBatchDone()
    }
  }

  /** Lets handlers finish the messages before a damaged batch. Otherwise each new pass would interrupt them again. */
  async #drain (): Promise<void> {
    const cancel = startTimer(this.#cluster.timeoutMs, () => this.#failed.abort())
    await this.#work.drain?.(this.#reading.over)
    cancel()
  }

  /** Continues while the last handlers finish, because they must still learn that their partitions are revoked. */
  async #followTarget (): Promise<void> {
    const { options: { onError }, handover, starts } = this.#dependencies
    const { generation, over, expired } = this.#reading
    const { signal: finished } = this.#finished
    while (!finished.aborted) {
      const { revoked, gained, targetChanges: { next: changed } } = generation
      if (revoked.length > 0) await this.#giveUp(revoked)
      const count = async (): Promise<void> => await starts.countPartitions(gained)
      if (!over.aborted) await untilAborted(outlastOutage(count, onError, over), over)
      if (!over.aborted) await untilAborted(handover.take(gained), expired)
      await sleep(Infinity, AbortSignal.any([changed, finished]))
    }
  }

  async #giveUp (partitions: readonly AssignedPartition[]): Promise<void> {
    const { generation, feed, turns, over } = this.#reading
    if (partitions.some(one => this.#started.has(partitionName(one)))) {
      if (this.#work.release === undefined) {
        return this.#inBatch.every(one => generation.keeps(one))
          ? this.#interrupted.abort()
          : this.#dependencies.revokeBatch()
      }
      feed.remove(partitions)
      await turns.next() // a batch that was just taken from the feed reaches the work first
      await this.#work.release(partitions)
    }
    await Promise.allSettled([this.#dependencies.starts.lastCommit, this.#losses.commits])
    if (over.aborted) return // `finish` makes the last commit, and the next pass gives the partitions up
    await this.#losses.finish(partitions)
    await this.#dependencies.handover.giveUp(partitions)
    for (const one of partitions) this.#started.delete(partitionName(one))
  }

  async #followStarts (): Promise<void> {
    const { options: { onError }, handover, starts } = this.#dependencies
    const { generation, over } = this.#reading
    while (!over.aborted) {
      const changed = AbortSignal.any([handover.gains.next, generation.targetChanges.next, starts.changed, over])
      await outlastOutage(async () => await this.#startUnread(), onError, over)
      await sleep(Infinity, changed)
    }
  }

  async #startUnread (): Promise<void> {
    const { options: { control }, handover, starts } = this.#dependencies
    const { generation, generation: { version }, feed, offsets, over } = this.#reading
    const unread = handover.readable.filter(one => !this.#started.has(partitionName(one)))
    if (unread.length === 0 || over.aborted) return
    await handover.seek(unread)
    const found = (await starts.find(unread, over)).filter(one => generation.keeps(one, version))
    if (over.aborted) return
    for (const start of found) {
      this.#started.add(partitionName(start))
      offsets.start(start, start.next)
    }
    control.recreated.reach(found.flatMap(({ next }) => next ?? []))
    const places = found.map(({ next, ...start }) => ({
      ...start,
      from: next?.offset,
      reached: next && finishedEndOf(next)
    }))
    for (const source of feed.addAll(places)) {
      if (!control.isPaused(source)) continue
      this.#paused.add(source)
      feed.pause(source)
    }
    this.#followControl()
  }

  /** Resumes partitions when the program asks, and ends the pass if it pauses another partition or seeks. */
  readonly #followControl = (): void => {
    const { control } = this.#dependencies.options
    const { feed, feed: { sources } } = this.#reading
    for (const source of sources) {
      if (control.isPaused(source) && !this.#paused.has(source)) this.#newlyPaused.add(partitionName(source))
    }
    if (this.#newlyPaused.size > 0 || control.seeksIn(sources).length > 0) return this.#interrupted.abort()
    if (this.#reading.over.aborted) return
    for (const source of sources) if (!control.isPaused(source) && this.#paused.delete(source)) feed.resume(source)
  }
}
