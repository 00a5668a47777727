/**
 * Serves requests about pending messages on the leader. Responses are linearizable (ReadIndex): the store has applied
 * everything that was committed when the request arrived, and other replicas have since confirmed the leader.
 *
 * ```
 *  request -> ReadIndex -> query, list      respond at once
 *                       -> cancel, change   one entry per slot, one batch per turn -> applied: respond
 *                       -> commit           deliver at once -> applied: respond
 * ```
 * A request about a message waits until earlier committed records that cancel or release it have taken effect. If an
 * open transaction delays those, a query says so, and a change gets the retriable CONCURRENT_TRANSACTIONS.
 */
import { assert } from '../../../base/assert.ts'
import {
  rejection,
  type CountPending,
  type FindPendingKeys,
  type HalfList,
  type HalfListed,
  type PendingReply,
  type PendingCommand,
  type PendingCounted,
  type PendingKeysFound,
  type PendingList,
  type PendingListed,
  type PendingMessage,
  type PendingRequest,
  type PendingTotals
} from '../messages.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import { afterReleaseMsOf, dependsOnKeys } from '../../../storage/pending/conditions.ts'
import { Changed, EntryWriter } from '../../../storage/pending/entries.ts'
import { firstDue, firstHalves } from '../../../storage/pending/listing.ts'
import { type PendingSlots, SlotState } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import { ControlType } from '../../../protocol/record/control-types.ts'
import { ReadIndexQueue } from '../../../replication/replica/read-index-queue.ts'
import type { PendingReplica } from './io.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BusySlots } from './busy-slots.ts'
import type { Contents } from './contents.ts'
import { type Command, type CommandDone, tryForwarded } from './forwarded-conditions.ts'
import type { IntakeLimits } from './intake.ts'
import { describeGone, describeSlot, statusOf } from './describe-slot.ts'
import type { WaitingConditions } from './waiting-conditions.ts'
import { fixedDeadline, machineColumns } from '../../../storage/pending/deadlines.ts'
import type { QueueTime } from './queue-time.ts'

/** Further waiting queries of a partition get THROTTLING_QUOTA_EXCEEDED. */
const queriesMax = 1000
const listedMax = 1000
/** Once requests have examined this many pending messages in one event loop turn, the rest wait for the next turn. */
const slotsPerTurnMax = 16_384

/** Which states a message must be in for each action to work. Otherwise the client just gets its current state. */
const statesOf: Readonly<Record<PendingCommand['action'], readonly number[]>> = {
  query: [],
  cancel: [SlotState.waiting, SlotState.held],
  reschedule: [SlotState.waiting],
  release: [SlotState.held],
  commit: [SlotState.prepared, SlotState.inDoubt],
  'roll-back': [SlotState.prepared, SlotState.inDoubt]
}

interface QueriesOptions {
  readonly replica: PendingReplica
  readonly limits: () => Pick<IntakeLimits, 'delayMsMax'>
}

/** A command that does not have a result for each of its messages yet. */
interface Open {
  readonly request: Command
  /** The request to reject if the leader is deposed first. */
  readonly origin: PendingRequest
  readonly done: CommandDone
  readonly messages: PendingMessage[]
  left: number
}

export class Queries {
  readonly #replica: PendingReplica
  readonly #busy: BusySlots
  readonly #limits: () => Pick<IntakeLimits, 'delayMsMax'>
  readonly #deliver: (slot: number) => void
  readonly #conditions: WaitingConditions
  readonly #contents: Contents
  /** The time of the last call of {@link respond}, or a later one. Requests that resume after a wait use it too. */
  #time!: QueueTime
  readonly #waiting: ReadIndexQueue<PendingRequest>
  /** The requests that have started, and are waiting for a change to one of their messages to be applied. */
  readonly #open = new Set<Open>()
  readonly #ends = new EntryWriter()
  readonly #changes = new EntryWriter()

  /** @param deliver delivers a message at once, even if it is not due. Lock the message in `busy` first. */
  constructor (
    { replica, limits }: QueriesOptions,
    busy: BusySlots,
    conditions: WaitingConditions,
    contents: Contents,
    deliver: (slot: number) => void
  ) {
    this.#limits = limits
    this.#replica = replica
    this.#waiting = new ReadIndexQueue(replica, queriesMax)
    this.#busy = busy
    this.#conditions = conditions
    this.#contents = contents
    this.#deliver = deliver
  }

  get count (): number {
    return this.#waiting.count + this.#open.size
  }

  /** Queues a request that reached the leader. */
  add (request: PendingRequest, out: Outbox): void {
    // Reject the request while this new leader does not know yet what earlier leaders have committed.
    if (!this.#replica.established) {
      return out.tell(request.replyTo, rejection(request, ErrorCode.NOT_LEADER_OR_FOLLOWER))
    }
    if (this.#waiting.isFull(this.#open.size)) {
      return out.tell(request.replyTo, rejection(request, ErrorCode.THROTTLING_QUOTA_EXCEEDED))
    }
    this.#waiting.add(request, out)
    out.turnEnd()
  }

  /** Whether {@link respond} has work: it can serve the oldest request, or write queued changes to the log. */
  isDue (store: PendingStore): boolean {
    return (this.#ends.count + this.#changes.count > 0 && this.#replica.canAppend) || this.#waiting.hasReady(store.end)
  }

  /**
   * Serves the requests that are ready. Call it once per event loop turn, so that their log entries share a batch. A
   * list request scans the whole store, so later requests may have to wait for the next turn.
   */
  respond (store: PendingStore, totals: () => PendingTotals, time: QueueTime, out: Outbox): void {
    const { wallMs: nowMs } = this.#time = time
    for (let left = slotsPerTurnMax; left > 0 && this.#waiting.hasReady(store.end);) {
      const request = this.#waiting.take()
      const scanned = request.kind === 'count-pending' ? 1 : store.slots.end
      left -= 'messages' in request ? request.messages.length : 'signals' in request ? request.signals.length : scanned
      if (request.kind === 'pending-list') this.#list(request, store, totals(), out)
      else if (request.kind === 'half-list') this.#listHalves(request, store, out)
      else if (request.kind === 'count-pending') this.#count(request, store, out)
      else if (request.kind === 'find-pending-keys') this.#findKeys(request, store, out)
      else if (request.kind === 'pending-command') this.#command(request, store, out)
      else {
        const holds = (name: string): boolean => this.#conditions.holds(name, false, store)
        tryForwarded(request, store, holds, (...run) => this.#begin(request, store, ...run), out)
      }
    }
    // A leadership transfer blocks appends. Keep the changes queued, because the transfer may fail.
    if (!this.#replica.canAppend) return
    if (this.#ends.count > 0) this.#append(this.#ends, ControlType.end, nowMs, out)
    if (this.#changes.count > 0) this.#append(this.#changes, ControlType.change, nowMs, out)
  }

  /** Rejects all requests after the loss of leadership. The outcome of those already started is unknown. */
  stop (out: Outbox): void {
    const requests = [...this.#waiting.clear(), ...Array.from(this.#open, ({ origin }) => origin)]
    this.#open.clear()
    this.#contents.stop()
    this.#ends.clear()
    this.#changes.clear()
    for (const request of requests) out.tell(request.replyTo, rejection(request, ErrorCode.NOT_LEADER_OR_FOLLOWER))
  }

  checkInvariants (): void {
    assert(this.count <= queriesMax, 'the open requests are bounded')
    for (const { request, messages, left } of this.#open) {
      assert(left === request.messages.length - Object.keys(messages).length, 'each message gets one result')
    }
  }

  #append (entries: EntryWriter, type: number, timestampMs: number, out: Outbox): void {
    this.#replica.append(entries.frame(0, { type, offsets: 1, timestampMs }), out)
  }

  #command (request: PendingCommand, store: PendingStore, out: Outbox): void {
    const { replyTo, correlation } = request
    this.#begin(request, store, request, (messages, out) => {
      out.tell<PendingReply>(replyTo, { kind: 'pending-reply', correlation, errorCode: ErrorCode.NONE, messages })
    }, out)
  }

  #begin (origin: PendingRequest, store: PendingStore, request: Command, done: CommandDone, out: Outbox): void {
    const open: Open = { request, origin, done, messages: [], left: request.messages.length }
    this.#open.add(open)
    for (const index of request.messages.keys()) this.#one(open, index, store.end, store, out)
    if (request.messages.length === 0) this.#settle(open, out)
  }

  /** Handles one message of a request, once cancellations and releases logged before `conditionsEnd` have applied. */
  #one (open: Open, index: number, conditionsEnd: number, store: PendingStore, out: Outbox): void {
    const { action, messages } = open.request
    const { offset, ownId } = messages[index]!
    const { slots } = store
    const slot = ownId === null ? slots.find(offset) : findByKey(slots, ownId, action)
    const isGone = statusOf(slots, slot) === undefined
    const describe = (): PendingMessage => isGone ? describeGone(offset, ownId, store) : this.#describe(slot, store)
    const key = isHalf(slots, slot) ? '' : ownId ?? (isGone ? '' : slots.rare(slot).idempotencyKey)
    // Earlier cancels, releases and replacements for this idempotency key must take effect first. If this message is
    // itself waiting to replace another, wait for the later ones too.
    if (this.#conditions.names(key, slots.state(slot) === SlotState.condition ? Infinity : conditionsEnd)) {
      // Do not wait for an open transaction, or `delay why` would hang just when it is needed.
      if (this.#conditions.awaitsTransaction(key)) {
        const errorCode = action === 'query' ? ErrorCode.NONE : ErrorCode.CONCURRENT_TRANSACTIONS
        return this.#respondOne(open, index, { ...describe(), errorCode, awaitsTransaction: true }, out)
      }
      return this.#conditions.wait(key, out => this.#one(open, index, conditionsEnd, store, out))
    }
    if (ownId !== null && slots.state(slot) === SlotState.open) {
      return this.#respondOne(open, index, { ...describe(), awaitsTransaction: true }, out)
    }
    if (isGone || action === 'query') return this.#respondOne(open, index, describe(), out)
    // Another change to this message is being written. Wait, because its result decides what this request can do.
    if (this.#busy.has(slot)) {
      const id = slots.id(slot)
      return this.#busy.wait(slot, (outcome, out) => {
        if (!this.#open.has(open)) return
        if (outcome === undefined) this.#one(open, index, conditionsEnd, store, out)
        // The message was replaced, so apply the request to the new message with the same idempotency key.
        else if (outcome === PendingStatus.replaced && ownId !== null) this.#one(open, index, store.end, store, out)
        else this.#respondOne(open, index, describeGone(id, ownId, store), out)
      })
    }
    // A forwarded release has nobody to refuse.
    const mustBeHeld = action === 'release' && open.origin.kind === 'pending-command'
    if (statesOf[action].includes(slots.state(slot))) this.#change(open, index, slot, store, out)
    else if (mustBeHeld && slots.state(slot) === SlotState.waiting && afterReleaseMsOf(slots, slot) < 0) {
      this.#respondWith(open, index, slot, store, ErrorCode.INVALID_REQUEST, out)
    } else this.#respondOne(open, index, describe(), out)
  }

  #describe (slot: number, store: PendingStore): PendingMessage {
    return { ...describeSlot(slot, store), dueMs: this.#time.shownDueOf(store.slots, slot) }
  }

  /** Performs the requested action on an unlocked message. Responds once the change has reached the store. */
  #change (open: Open, index: number, slot: number, store: PendingStore, out: Outbox): void {
    const { action, messages } = open.request
    const { ownId, dueMs = 0, ifDueMs } = messages[index]!
    const { slots } = store
    const time = this.#time
    // A retried reschedule finds the due time that it has set itself.
    if (ifDueMs && ![ifDueMs, dueMs].includes(time.shownDueOf(slots, slot))) {
      return this.#respondWith(open, index, slot, store, ErrorCode.INVALID_UPDATE_VERSION, out)
    }
    if (action === 'reschedule' && dueMs > time.wallMs + this.#limits().delayMsMax) {
      return this.#respondWith(open, index, slot, store, ErrorCode.POLICY_VIOLATION, out)
    }
    if (!this.#replica.canAppend) return this.#respondWith(open, index, slot, store, ErrorCode.KAFKA_STORAGE_ERROR, out)
    const id = slots.id(slot)
    this.#busy.add(slot)
    if (action === 'cancel') this.#ends.finish(id, PendingStatus.cancelled, 0)
    else if (action === 'roll-back') this.#ends.finish(id, PendingStatus.rolledBack, 0)
    else if (action === 'commit') this.#deliver(slot)
    // A time in the past means now, so that the message does not count as delivered late.
    else if (action === 'reschedule') {
      const due = fixedDeadline(Math.max(dueMs, time.dueMs - time.leadMs))
      this.#changes.change(id, Changed.due, { due, optional: machineColumns(time.jump) })
    } else {
      const due = time.after(afterReleaseMsOf(slots, slot))
      this.#changes.change(id, Changed.due | Changed.state, { ...due, state: SlotState.waiting })
    }
    this.#busy.wait(slot, (outcome, out) => {
      if (!this.#open.has(open)) return
      if (outcome !== undefined) return this.#respondOne(open, index, describeGone(id, ownId, store), out)
      // The message is still pending. After a `commit`, that means its body could not be read or appended.
      const errorCode = action === 'commit' ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE
      this.#respondWith(open, index, slot, store, errorCode, out)
    })
  }

  #respondWith (open: Open, index: number, slot: number, store: PendingStore, errorCode: number, out: Outbox): void {
    this.#respondOne(open, index, { ...this.#describe(slot, store), errorCode }, out)
  }

  #respondOne (open: Open, index: number, message: PendingMessage, out: Outbox): void {
    open.messages[index] = message
    if (--open.left > 0) return
    if (open.request.withContent === true) this.#contents.add(open.messages, out => this.#settle(open, out), out)
    else this.#settle(open, out)
  }

  #settle (open: Open, out: Outbox): void {
    this.#open.delete(open)
    open.done(open.messages, out)
  }

  #list (
    { replyTo, correlation, ...range }: PendingList,
    store: PendingStore,
    totals: PendingTotals,
    out: Outbox
  ): void {
    const dueOf = (slot: number): number => this.#time.shownDueOf(store.slots, slot)
    const messages = firstDue(store.slots, range, Math.min(range.limit, listedMax), dueOf).map(slot => {
      const message = this.#describe(slot, store)
      return this.#conditions.awaitsTransaction(message.ownId ?? '') ? { ...message, awaitsTransaction: true } : message
    })
    out.tell<PendingListed>(replyTo, {
      kind: 'pending-listed',
      correlation,
      errorCode: ErrorCode.NONE,
      ...totals,
      messages
    })
  }

  #count ({ replyTo, correlation }: CountPending, { slots }: PendingStore, out: Outbox): void {
    const pending = slots.countIn(SlotState.waiting)
    out.tell<PendingCounted>(replyTo, { kind: 'pending-counted', correlation, errorCode: ErrorCode.NONE, pending })
  }

  #findKeys ({ replyTo, correlation }: FindPendingKeys, { slots }: PendingStore, out: Outbox): void {
    const hasKeys = dependsOnKeys(slots)
    out.tell<PendingKeysFound>(replyTo, { kind: 'pending-keys-found', correlation, errorCode: ErrorCode.NONE, hasKeys })
  }

  #listHalves ({ replyTo, correlation, ...wanted }: HalfList, store: PendingStore, out: Outbox): void {
    const { slots } = store
    const [prepared, inDoubt] = [slots.countIn(SlotState.prepared), slots.countIn(SlotState.inDoubt)]
    const messages = firstHalves(slots, wanted, Math.min(wanted.limit, listedMax)).map(slot =>
      this.#describe(slot, store)
    )
    out.tell<HalfListed>(replyTo, {
      kind: 'half-listed',
      correlation,
      errorCode: ErrorCode.NONE,
      prepared,
      inDoubt,
      messages
    })
  }
}

const isHalf = (slots: PendingSlots, slot: number): boolean => statesOf.commit.includes(slots.state(slot))

/** Finds a message by idempotency key. Commits and rollbacks prefer a prepared one, other actions a delayed one. */
function findByKey (slots: PendingSlots, key: string, action: PendingCommand['action']): number {
  const [message, half] = [slots.findByKey(key), slots.findHalf(key)]
  return message === -1 || (half !== -1 && (action === 'commit' || action === 'roll-back')) ? half : message
}
