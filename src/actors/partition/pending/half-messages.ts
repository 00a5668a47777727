/**
 * On the leader, asks producers to commit or roll back overdue half messages, which are stored but not yet visible. Any
 * producer of the group may respond, and the first decision wins. {@link Queries} writes all decisions to the log.
 *
 * ```
 *  prepared, due -> a producer polls -> bodies read -> check logged, handed out    due again after `halfCheckMs`
 *                -> checked `halfChecksMax` times   -> in doubt                    waits for an operator
 * ```
 * A check counts toward the limit only when a producer gets it. While no producer polls, the message just waits.
 */
import { assert } from '../../../base/assert.ts'
import type { Message } from '../../../base/effect.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { messageBatch } from '../../../storage/pending/body.ts'
import { Changed, EntryWriter } from '../../../storage/pending/entries.ts'
import { producerGroupOf } from '../../../storage/pending/half-terms.ts'
import { SlotState } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import { ControlType } from '../../../protocol/record/control-types.ts'
import type { PendingReplica } from './io.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { rejection, type HalfPoll, type HalfPolled, type HalfPollEnd, type PendingMessage } from '../messages.ts'
import type { BusySlots } from './busy-slots.ts'
import { describeSlot } from './describe-slot.ts'
import type { PendingReads } from './reads.ts'
import { readBodies, reportUnread, retryLater, type SlotBodies } from './slot-bodies.ts'
import type { QueueTime } from './queue-time.ts'

/** Further waiting polls of a partition get THROTTLING_QUOTA_EXCEEDED. */
const pollsMax = 1000
/** The limits of one poll response. A single message may exceed the byte limit. */
const checksMax = 100
const checkedBytesMax = 1 << 20

/** A producer group. `polls` are its waiting requests, and `due` its messages whose commit or rollback is overdue. */
interface Group {
  readonly name: string
  readonly polls: HalfPoll[]
  readonly due: Set<number>
}
interface Check extends SlotBodies {
  readonly poll: HalfPoll
}

export interface HalfBodiesRead extends Message {
  readonly kind: 'half-bodies-read'
  readonly check: Check
}

export interface HalfLimits {
  /** How long to wait before asking a producer again whether to commit or roll back a prepared message. */
  readonly halfCheckMs: number
  readonly halfChecksMax: number
}

export interface HalfMessagesOptions {
  readonly replica: PendingReplica
  readonly reads: PendingReads
  readonly limits: () => HalfLimits
}

export class HalfMessages {
  readonly #options: HalfMessagesOptions
  readonly #replica: PendingReplica
  readonly #busy: BusySlots
  readonly #groups = new Map<string, Group>()
  /** The overdue messages that no producer has been asked about yet. Maps each one's store index to its group. */
  readonly #due = new Map<number, Group>()
  readonly #checks = new Set<Check>()
  readonly #changes = new EntryWriter()
  #polls = 0

  constructor (options: HalfMessagesOptions, busy: BusySlots) {
    this.#options = options
    this.#replica = options.replica
    this.#busy = busy
  }

  /** Queues a producer's long poll. If the leader is not ready (no `store`), {@link due} serves the poll later. */
  poll (poll: HalfPoll, store: PendingStore | undefined, out: Outbox): void {
    if (this.#polls >= pollsMax) return out.tell(poll.replyTo, rejection(poll, ErrorCode.THROTTLING_QUOTA_EXCEEDED))
    this.#polls++
    const group = this.#group(poll.group)
    group.polls.push(poll)
    if (store !== undefined) this.#serve(group, store, out)
  }

  /** Ends a long poll with an empty response, unless messages are already being read for it. */
  endPoll ({ group: name, replyTo, correlation }: HalfPollEnd, out: Outbox): void {
    const group = this.#groups.get(name)
    const index = group?.polls.findIndex(poll => poll.correlation === correlation && poll.replyTo === replyTo) ?? -1
    if (index === -1) return
    const [poll] = group!.polls.splice(index, 1)
    this.#respond(poll!, [], noRecords, out)
    this.#leave(group!)
  }

  /** Queues overdue messages so that producers are asked about them. Stale or repeated store indexes are harmless. */
  due (slots: readonly number[], nowMs: number, store: PendingStore, out: Outbox): void {
    const { slots: table } = store
    const { halfChecksMax } = this.#options.limits()
    const late = new Set<number>()
    const groups = new Set<Group>()
    for (const slot of slots) {
      // Skip a message while a change to it is being written. If it is still neither committed nor rolled back
      // afterwards, the timing wheel reports it as due again.
      if (table.state(slot) !== SlotState.prepared || table.due(slot) > nowMs || this.#busy.has(slot)) continue
      const { attempts, idempotencyKey } = table.rare(slot)
      if (attempts >= halfChecksMax) {
        this.forget(slot)
        late.add(slot)
        continue
      }
      const group = this.#group(producerGroupOf(idempotencyKey))
      group.due.add(slot)
      this.#due.set(slot, group)
      groups.add(group)
    }
    if (late.size > 0) this.#markInDoubt([...late], nowMs, store, out)
    for (const group of groups) this.#serve(group, store, out)
  }

  bodiesRead ({ check }: HalfBodiesRead, store: PendingStore, time: QueueTime, out: Outbox): void {
    // If leadership was lost while the bodies were being read, the producer's request has already been rejected.
    if (!this.#checks.delete(check)) return
    const { halfCheckMs } = this.#options.limits()
    const unread: number[] = []
    const messages: PendingMessage[] = []
    const bodies: Uint8Array[] = []
    const takes = this.#replica.canAppend
    for (const [i, slot] of check.slots.entries()) {
      const body = check.bodies[i]
      if (body === undefined || !takes) {
        unread.push(slot)
        continue
      }
      const message = describeSlot(slot, store)
      const [attempts, next] = [message.attempts + 1, time.after(halfCheckMs)]
      this.#changes.change(message.offset, Changed.due | Changed.attempts, { ...next, attempts })
      messages.push({ ...message, attempts, dueMs: next.due })
      bodies.push(body)
    }
    if (unread.length > 0) {
      for (const slot of unread) this.#busy.free(slot, out)
      retryLater(unread, this.#replica, out)
      if (takes) reportUnread(unread, store.slots, this.#replica, out)
    }
    // There is nothing to send. Respond anyway instead of waiting for more messages, because the client may have ended
    // its long poll while the bodies were being read.
    if (messages.length === 0) return this.#respond(check.poll, [], noRecords, out)
    this.#append(time.wallMs, out)
    // Do not wait for the new `attempts` count to commit. If it is lost, producers are just asked one extra time.
    this.#respond(check.poll, messages, messageBatch(bodies, time.wallMs), out)
  }

  /** Stops asking producers to commit or roll back this message, because it is decided or left to an operator. */
  forget (slot: number): void {
    const group = this.#due.get(slot)
    if (group === undefined) return
    this.#due.delete(slot)
    group.due.delete(slot)
    this.#leave(group)
  }

  /** Rejects all polls, because the leader was deposed or the log was truncated. */
  stop (out: Outbox): void {
    const polls = [...this.#groups.values()].flatMap(({ polls }) => polls).concat(
      Array.from(this.#checks, ({ poll }) => poll)
    )
    this.#groups.clear()
    this.#due.clear()
    this.#checks.clear()
    this.#polls = 0
    for (const poll of polls) out.tell(poll.replyTo, rejection(poll, ErrorCode.NOT_LEADER_OR_FOLLOWER))
  }

  checkInvariants ({ slots }: PendingStore): void {
    let [pollCount, dueCount] = [this.#checks.size, 0]
    for (const group of this.#groups.values()) {
      assert(group.polls.length + group.due.size > 0, 'a producer group is kept only for its polls and due messages')
      for (const slot of group.due) {
        assert(this.#due.get(slot) === group, 'a due message leads to its producer group')
        assert(slots.state(slot) === SlotState.prepared, 'producers are asked only about prepared messages')
      }
      pollCount += group.polls.length
      dueCount += group.due.size
    }
    assert(this.#due.size === dueCount, 'each due message is in its producer group')
    assert(this.#polls === pollCount && pollCount <= pollsMax, 'the open polls are counted, and bounded')
    for (const check of this.#checks) {
      assert(check.slots.every(slot => this.#busy.has(slot)), 'a check locks its messages')
    }
  }

  #group (name: string): Group {
    let group = this.#groups.get(name)
    if (group === undefined) this.#groups.set(name, group = { name, polls: [], due: new Set() })
    return group
  }

  #leave (group: Group): void {
    if (group.polls.length + group.due.size === 0) this.#groups.delete(group.name)
  }

  /** Hands a producer group's overdue, undecided messages to its polling producers, to commit or roll back. */
  #serve (group: Group, store: PendingStore, out: Outbox): void {
    while (group.polls.length > 0 && this.#replica.canAppend) {
      const slots = this.#pick(group, Math.min(group.polls[0]!.limit, checksMax), store)
      if (slots.length === 0) break
      const check: Check = { poll: group.polls.shift()!, slots, bodies: [] }
      this.#checks.add(check)
      const finished: HalfBodiesRead = { kind: 'half-bodies-read', check }
      out.effect(readBodies(check, store, this.#replica, this.#options.reads, finished))
    }
    this.#leave(group)
  }

  #pick (group: Group, limit: number, { slots: table }: PendingStore): number[] {
    const slots: number[] = []
    let bytes = 0
    for (const slot of group.due) {
      if (slots.length >= limit || bytes >= checkedBytesMax) break
      // Skip the message if its commit or rollback is already being written.
      if (this.#busy.has(slot)) continue
      group.due.delete(slot)
      this.#due.delete(slot)
      this.#busy.add(slot)
      slots.push(slot)
      bytes += table.bodyBytes(slot)
    }
    return slots
  }

  /** Stops asking producers about these messages. They become "in doubt": an operator must commit or roll back. */
  #markInDoubt (slots: readonly number[], nowMs: number, { slots: table }: PendingStore, out: Outbox): void {
    if (!this.#replica.canAppend) return retryLater(slots, this.#replica, out)
    for (const slot of slots) {
      this.#busy.add(slot)
      this.#changes.change(table.id(slot), Changed.state, { state: SlotState.inDoubt })
    }
    this.#append(nowMs, out)
  }

  #append (timestampMs: number, out: Outbox): void {
    this.#replica.append(this.#changes.frame(0, { type: ControlType.change, offsets: 1, timestampMs }), out)
  }

  #respond (poll: HalfPoll, messages: readonly PendingMessage[], records: Uint8Array, out: Outbox): void {
    this.#polls--
    out.tell<HalfPolled>(poll.replyTo, {
      kind: 'half-polled',
      correlation: poll.correlation,
      errorCode: ErrorCode.NONE,
      messages,
      records
    })
  }
}

const noRecords = new Uint8Array(0)
