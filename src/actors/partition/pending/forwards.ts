/**
 * Forwards the cancels and releases that have missed in this partition to the topic's others. After partitions were
 * added, a Kafka client sends them where their key belongs now, while their targets wait where it belonged before.
 *
 * ```
 *  condition misses -> marked in the log -> gateway -> every other leader has replied -> removed from the log
 * ```
 * The mark is replicated, so a new leader tries the condition again. A condition in a transaction can miss only after
 * the commit.
 */
import type { Message } from '../../../base/effect.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import type { Outbox, Undeliverable } from '../../../runtime/actor.ts'
import { conditionOf } from '../../../storage/pending/conditions.ts'
import { EntryWriter } from '../../../storage/pending/entries.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import { forwardedMax, type ForwardConditions, type ConditionsTried, Tried } from '../messages.ts'
import type { BusySlots } from './busy-slots.ts'
import type { PendingReplica, ConditionMetrics } from './io.ts'

/** While another partition has no leader, this many conditions wait for it. Further ones count as misses at once. */
const waitingMax = 50_000
const replyMs = 60_000
const retryMs = 200

export interface ForwardAgain extends Message {
  readonly kind: 'forward-again'
}

export interface ForwardsOptions {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  /** The network actor of this thread, which knows the other partitions' leaders. */
  readonly leaders: ActorId
  readonly replica: PendingReplica
  readonly metrics: ConditionMetrics
}

export class Forwards {
  readonly #options: ForwardsOptions
  readonly #busy: BusySlots
  /** What is known of each marked condition, by its id. An unsettled one goes to the back, so that all get a turn. */
  readonly #conditions = new Map<number, number>()
  #request: { readonly correlation: number, readonly ids: readonly number[] } | undefined
  #isPaused = false

  constructor (options: ForwardsOptions, busy: BusySlots) {
    this.#options = options
    this.#busy = busy
  }

  get isFull (): boolean {
    return this.#conditions.size >= waitingMax
  }

  get isDue (): boolean {
    return this.#conditions.size > 0 && this.#request === undefined && !this.#isPaused
  }

  has (id: number): boolean {
    return this.#conditions.has(id)
  }

  add (id: number): void {
    if (!this.has(id)) this.#conditions.set(id, Tried.unsettled)
  }

  ended (id: number): void {
    if (this.#conditions.size > 0) this.#conditions.delete(id)
  }

  /** Removes the settled conditions from the log, and sends the next unsettled ones. Call it if {@link isDue}. */
  advance ({ slots }: PendingStore, timestampMs: number, out: Outbox): void {
    const { topicId, partition: from, leaders, replica, metrics } = this.#options
    const entries = new EntryWriter()
    const ids: number[] = []
    for (const [id, result] of this.#conditions) {
      const slot = slots.find(id)
      if (result === Tried.unsettled) {
        if (ids.push(id) === forwardedMax) break
      } else if (replica.canAppend && !this.#busy.has(slot)) {
        metrics.carriedOut(conditionOf(slots, slot).action, result === Tried.found)
        this.#busy.add(slot)
        entries.finish(id, PendingStatus.unknown, 0)
      }
    }
    if (entries.count > 0) replica.append(entries.frame(0, { type: entries.type, offsets: 1, timestampMs }), out)
    if (ids.length === 0) return this.#pause(out)
    const conditions = ids.map(id => slots.find(id)).map(slot => ({
      ...conditionOf(slots, slot),
      from,
      keyHash: slots.rare(slot).token,
      arrivedMs: slots.due(slot)
    }))
    const correlation = out.ask<ForwardConditions>(
      leaders,
      { kind: 'forward-signals', topicId, signals: conditions },
      replyMs
    )
    this.#request = { correlation, ids }
  }

  /** Returns false if the reply belongs to another request. */
  onReply (reply: ConditionsTried | Undeliverable, out: Outbox): boolean {
    if (reply.correlation !== this.#request?.correlation) return false
    const { ids } = this.#request
    this.#request = undefined
    if (reply.kind === 'undeliverable') this.#pause(out)
    else {
      for (const [index, id] of ids.entries()) {
        const result = reply.results[index]!
        if (result === Tried.unsettled) this.#conditions.delete(id)
        this.#conditions.set(id, result)
      }
    }
    return true
  }

  resume (): void {
    this.#isPaused = false
  }

  stop (): void {
    this.#conditions.clear()
    this.#request = undefined
  }

  #pause (out: Outbox): void {
    this.#isPaused = true
    out.timer<ForwardAgain>(retryMs, { kind: 'forward-again' })
  }
}
