/**
 * Forwards the cancels and releases that miss in this partition to the topic's others. Their targets wait elsewhere if
 * they had another key or partitioner, or if partitions were added since.
 *
 * ```
 *  stored -> all other leaders are asked for the name -> place stored -> missed here -> carried out there -> removed
 * ```
 * A *place* is a partition that has the name, and its end offset at that time. It is committed before the producer gets
 * its reply, and the condition acts only below it. So no late or repeated request, and no later leader, can hit a
 * message that was sent after the reply. A condition in a transaction can miss only after the commit.
 *
 * Below the new feature level, a condition has no place. It goes to all partitions, which compare keys and clocks.
 */
import type { Message } from '../../../base/effect.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import type { Outbox, Undeliverable } from '../../../runtime/actor.ts'
import { conditionOf, isForwarded, placeColumns, routeOf, seeksPlace } from '../../../storage/pending/conditions.ts'
import { Changed, EntryWriter } from '../../../storage/pending/entries.ts'
import type { PendingSlots } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import { forwardedMax, type ForwardConditions, type ConditionsTried, type NamePlace, Tried } from '../messages.ts'
import type { BusySlots } from './busy-slots.ts'
import type { PendingReplica, ConditionMetrics } from './io.ts'

/** While another partition has no leader, this many conditions wait for it. Batches with further ones are refused. */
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
  /**
   * The last {@link Tried} or the place of each condition, by its id. An unsettled one goes to the back, so that all
   * get a turn.
   */
  readonly #conditions = new Map<number, number | NamePlace>()
  #request: { readonly correlation: number, readonly ids: readonly number[] } | undefined
  #isPaused = false
  #hasTimer = false
  #hasMissingReplies = false
  /** How many conditions have found their name in another partition. */
  placedCount = 0

  constructor (options: ForwardsOptions, busy: BusySlots) {
    this.#options = options
    this.#busy = busy
  }

  get isFull (): boolean {
    return this.#conditions.size >= waitingMax
  }

  /** Whether conditions wait for a partition that does not reply. */
  get isStuck (): boolean {
    return this.#hasMissingReplies && this.#conditions.size > 0
  }

  get isDue (): boolean {
    return this.#conditions.size > 0 && this.#request === undefined && !this.#isPaused
  }

  has (id: number): boolean {
    return this.#conditions.has(id)
  }

  /** Whether an open transaction holds up the condition's target. */
  isBlocked (id: number): boolean {
    return this.#conditions.get(id) === Tried.blocked
  }

  /** Called when a slot is stored or changed. */
  changed (slots: PendingSlots, slot: number): void {
    const id = slots.id(slot)
    if (!isForwarded(slots, slot) && !seeksPlace(slots, slot)) return this.ended(id)
    if (!this.has(id)) this.#conditions.set(id, Tried.unsettled)
    this.#isPaused = false
  }

  ended (id: number): void {
    if (this.#conditions.size > 0) this.#conditions.delete(id)
  }

  /** Writes the results to the log, and sends the next unsettled conditions. Call it if {@link isDue}. */
  advance ({ slots }: PendingStore, timestampMs: number, out: Outbox): void {
    const { topicId, partition: from, leaders, replica, metrics } = this.#options
    const entries = new EntryWriter()
    const ids: number[] = []
    for (const [id, result] of this.#conditions) {
      const slot = slots.find(id)
      if (this.#busy.has(slot)) continue
      if (result === Tried.unsettled || result === Tried.blocked) {
        if (ids.push(id) === forwardedMax) break
      } else if (replica.canAppend) {
        this.#busy.add(slot)
        if (typeof result === 'object') {
          entries.change(id, Changed.token | Changed.due, placeColumns(result))
          this.#conditions.set(id, Tried.unsettled)
          this.placedCount++
        } else if (isForwarded(slots, slot)) {
          metrics.carriedOut(conditionOf(slots, slot).action, result === Tried.found)
          entries.finish(id, PendingStatus.unknown, 0)
        } else entries.change(id, Changed.token, { token: 0 }) // it has yet to be tried here, and only here
      }
    }
    if (entries.count > 0) replica.append(entries.frame(0, { type: entries.type, offsets: 1, timestampMs }), out)
    if (ids.length === 0) return this.#pause(out)
    const signals = ids.map(id => slots.find(id))
      .map(slot => ({ ...conditionOf(slots, slot), from, ...routeOf(slots, slot) }))
    const correlation = out.ask<ForwardConditions>(leaders, { kind: 'forward-signals', topicId, signals }, replyMs)
    this.#request = { correlation, ids }
  }

  /** Returns false if the reply belongs to another request. */
  onReply (reply: ConditionsTried | Undeliverable, out: Outbox): boolean {
    if (reply.correlation !== this.#request?.correlation) return false
    const { ids } = this.#request
    this.#request = undefined
    this.#hasMissingReplies = reply.kind === 'undeliverable' || reply.results.includes(Tried.unsettled)
    if (reply.kind === 'undeliverable') this.#pause(out)
    else {
      for (const [index, id] of ids.entries()) {
        if (!this.has(id)) continue
        const result = reply.places?.[index] ?? reply.results[index]!
        if (result === Tried.unsettled || result === Tried.blocked) this.#conditions.delete(id)
        this.#conditions.set(id, result)
      }
    }
    return true
  }

  resume (): void {
    this.#isPaused = this.#hasTimer = false
  }

  stop (): void {
    this.#conditions.clear()
    this.#request = undefined
    this.#hasMissingReplies = false
  }

  #pause (out: Outbox): void {
    if (!this.#hasTimer) out.timer<ForwardAgain>(retryMs, { kind: 'forward-again' })
    this.#isPaused = this.#hasTimer = true
  }
}
