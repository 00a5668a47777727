/**
 * Corrects a group's offsets after a partition has lost its tail, because a commit that covers lost messages would seem
 * true again once the log has grown. The program learns of a loss when the correction is known, so that it cannot
 * prevent that by closing or pausing.
 *
 * Automatic commits also record where a partition starts, and where it continues after retention has overtaken it. The
 * first reveals a later loss to the brokers and to the next consumer, and the second ends the alert about one.
 */
import type { RingMQError } from '../errors/error.ts'
import { lossError, type Source } from '../reader/partition-fetcher.ts'
import { sleep } from '../timers.ts'
import type { AssignedPartition } from './assignment.ts'
import type { NextOffset } from './consumed-message.ts'
import { partitionName } from './finished-offsets.ts'
import type { Reading } from './reading.ts'

const rewindPollMs = 100

export interface LossRecoveryOptions {
  /** Whether offsets are committed automatically. */
  readonly commits: boolean
  readonly onError: (error: unknown) => void
  readonly onRewind: (source: Source) => void
  readonly isInBatch: (source: Source) => boolean
}

export class LossRecovery {
  /** The corrections in flight, which no seek or later owner may overtake. */
  commits: Promise<unknown> | undefined
  readonly #reading: Reading
  readonly #options: LossRecoveryOptions
  readonly #unreported = new Map<string, { readonly error: RingMQError, readonly from: number | undefined }>()
  /** The corrections whose commits have not begun. */
  readonly #unsent = new Map<string, NextOffset>()

  constructor (reading: Reading, options: LossRecoveryOptions) {
    this.#reading = reading
    this.#options = options
  }

  noteLoss (error: RingMQError, sources: readonly Source[]): void {
    // A deleted topic has no offsets to correct.
    if (error.code !== 'OFFSET_OUT_OF_RANGE') return this.#options.onError(error)
    for (const source of sources) this.#unreported.set(partitionName(source), { error, from: source.next })
  }

  async commitStarts (sources: readonly Source[]): Promise<void> {
    const { feed, offsets, over } = this.#reading
    const read = new Set(over.aborted ? [] : feed.sources)
    const starts = sources.filter(source => read.has(source))
    await this.#track(
      offsets.advance(starts.map(({ topic, partition, next }) => ({ topic, partition, offset: next! })))
    )
  }

  /** Commits a partition's start again without its list of finished messages. */
  dropList (source: Source): Promise<void> {
    const done = this.#correct(source, source.position!, next => this.#reading.offsets.advance([next]))
    this.#report(source)
    return done
  }

  /** Commits the offset at which fetching continues after a loss. With manual commits, only a return counts. */
  restart (source: Source, offset: number): Promise<void> | undefined {
    const { offsets } = this.#reading
    const goesBack = offsets.finished.noteRestart(source, offset)
    const isCorrected = goesBack || this.#options.commits
    const done = isCorrected ? this.#correct(source, offset, next => offsets.restart([next])) : undefined
    if (goesBack) this.#options.onRewind(source)
    this.#report(source, offset)
    return done
  }

  /** Completes what the end of the pass or a revocation has interrupted. The work must have made its last commit. */
  async finish (partitions: readonly AssignedPartition[]): Promise<void> {
    const { feed, offsets, cutoff } = this.#reading
    for (const source of feed.sources) offsets.noteDelivered(source, source.position ?? 0)
    const unsent = partitions.flatMap(partition => this.#unsent.get(partitionName(partition)) ?? [])
    for (const partition of partitions) {
      this.#unsent.delete(partitionName(partition))
      this.#report(partition)
    }
    if (unsent.length > 0 && !cutoff.aborted) await offsets.restart(unsent).catch(this.#options.onError)
  }

  /** Commits an offset after the batches from before the loss, whose commits would undo it. */
  async #correct (source: Source, offset: number, commit: (next: NextOffset) => Promise<void>): Promise<void> {
    const { feed, over } = this.#reading
    if (!feed.sources.includes(source)) return
    const next = { topic: source.topic, partition: source.partition, offset }
    this.#unsent.set(partitionName(next), next)
    const isRead = (): boolean => !over.aborted && feed.sources.includes(source)
    while (isRead() && (source.bytes > 0 || this.#options.isInBatch(source))) await sleep(rewindPollMs, over)
    source.position = offset
    if (!isRead()) return
    this.#unsent.delete(partitionName(next))
    await this.#track(commit(next))
  }

  async #track (done: Promise<void>): Promise<void> {
    this.commits = Promise.allSettled([this.commits, done])
    await done
  }

  /** @param restart  the offset at which the partition continues, if that is known */
  #report (partition: AssignedPartition, restart = 0): void {
    const { error, from = Infinity } = this.#unreported.get(partitionName(partition)) ?? {}
    if (!this.#unreported.delete(partitionName(partition))) return
    this.#options.onError(restart > from ? lossError(partition, restart - from) : error)
  }
}
