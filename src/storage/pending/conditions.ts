/**
 * Parses the headers for conditional delivery (see domain/conditions.ts) into the fields stored with a message.
 *
 * | message | state | columns |
 * |---|---|---|
 * | cancels or releases at once | `condition` | `action`, `target`; the body is empty |
 * | may be forwarded | `condition` | also its place in `token` and `due`; a miss sets `attempts` |
 * | the same below level 19 | `condition` | its key's hash in `token`, and its arrival in `due` |
 * | has a name, in a topic with pinned partitions | its own | `token`, its arrival |
 * | cancels or releases when it is delivered | its own | `action`, `target` |
 * | replaces | `condition` | the idempotency key that it will take |
 * | is held | `held` | `due` is the expiry; `afterReleaseMs` |
 *
 * A stored 0 means "not set", so 1 is added to the priority and to `afterReleaseMs` before they are stored.
 *
 * A delayed message that cancels or releases must have a value, because the id of its condition's slot is the offset at
 * which the message is delivered.
 */
import { murmur2 } from '../../base/encoding/murmur2.ts'
import { AppendProblem } from '../../protocol/domain/append-problem.ts'
import {
  conditionHeaders,
  defaultMessagePriority,
  messagePriorityMax,
  ConditionAction
} from '../../protocol/domain/conditions.ts'
import { next, varint } from '../../protocol/record/record-parts.ts'
import { bodyHeadBytes, finishBody } from './body.ts'
import type { Columns, EntryWriter } from './entries.ts'
import type { Header } from './header.ts'
import { type PendingSlots, SlotState } from './slots.ts'
import { type Deadline, type Due, fixedDeadline } from './deadlines.ts'

/** A request to cancel, release or replace the pending message whose idempotency key is `target`. */
export interface Condition {
  readonly action: ConditionAction
  readonly target: string
}

/** The values of a message's headers for its due time and idempotency key. A number is -1 if no header gives it. */
export interface ScheduleHeaders {
  readonly dueMs: Deadline
  readonly optional: Due['optional']
  /** The delay that `dueMs` was computed from, or -1 if the message gives an absolute time. */
  readonly delayMs: number
  readonly idempotencyKey: string
}

const none = -1
const names = {
  cancel: Buffer.from(conditionHeaders.cancel),
  release: Buffer.from(conditionHeaders.release),
  replace: Buffer.from(conditionHeaders.replace),
  hold: Buffer.from(conditionHeaders.hold),
  priority: Buffer.from(conditionHeaders.priority)
}

/** The parsed cancel, release, replace, hold and priority headers of one message. */
export class Conditions {
  /** Set if this message cancels or releases another pending message. */
  condition: Condition | undefined
  #replaces = ''
  #holdMs = none
  #priority = none

  /** Parses a cancel, release, replace, hold or priority header. Any other name is reported as unknown. */
  take (header: Header): AppendProblem {
    if (header.is(names.cancel)) return this.#takeCondition(ConditionAction.cancel, header.idempotencyKey())
    if (header.is(names.release)) return this.#takeCondition(ConditionAction.release, header.idempotencyKey())
    if (header.is(names.replace)) {
      if (this.#replaces !== '') return AppendProblem.severalKeys
      this.#replaces = header.idempotencyKey()
      return this.#replaces === '' ? AppendProblem.targetMalformed : AppendProblem.none
    }
    if (header.is(names.hold)) {
      if (this.#holdMs !== none) return AppendProblem.holdMalformed
      this.#holdMs = header.decimal()
      return this.#holdMs === none ? AppendProblem.holdMalformed : AppendProblem.none
    }
    if (!header.is(names.priority)) return AppendProblem.unknownHeader
    if (this.#priority !== none) return AppendProblem.priorityMalformed
    this.#priority = header.decimal()
    const isValid = this.#priority !== none && this.#priority <= messagePriorityMax
    return isValid ? AppendProblem.none : AppendProblem.priorityMalformed
  }

  /** Whether the message stays hidden from consumers until it is due or a client releases it. */
  isPending ({ dueMs }: ScheduleHeaders): boolean {
    return dueMs !== none || this.#holdMs !== none
  }

  isDue ({ dueMs, delayMs }: ScheduleHeaders, nowMs: number): boolean {
    return this.#holdMs === none && (delayMs === none ? dueMs <= nowMs : delayMs === 0)
  }

  /** Checks that all headers of the message fit together. */
  check (headers: ScheduleHeaders, hasValue: boolean, delayMsMax: number): AppendProblem {
    const { dueMs, delayMs, idempotencyKey } = headers
    if (!this.isPending(headers)) {
      const needsDelay = this.#replaces !== '' || this.#priority !== none || idempotencyKey !== ''
      return needsDelay ? AppendProblem.delayMissing : AppendProblem.none
    }
    if (this.condition !== undefined && !hasValue) return AppendProblem.valueMissing
    if (this.#replaces !== '' && idempotencyKey !== '' && this.#replaces !== idempotencyKey) {
      return AppendProblem.severalKeys
    }
    if (this.#holdMs === none) return AppendProblem.none
    if (this.#replaces === '' && idempotencyKey === '') return AppendProblem.holdWithoutKey
    if (dueMs !== none && delayMs === none) return AppendProblem.holdWithMoment
    return this.#holdMs + Math.max(0, delayMs) > delayMsMax ? AppendProblem.holdTooLong : AppendProblem.none
  }

  /**
   * Returns the fields to store for a delayed or held message.
   * @param dueAfter  returns the time at which a delay that begins now ends
   */
  columns (headers: ScheduleHeaders, dueAfter: (delayMs: number) => Due): Columns & Due {
    const { dueMs, delayMs, idempotencyKey } = headers
    const isHeld = this.#holdMs !== none
    const hasOptional = isHeld || this.condition !== undefined
    const { due, optional } = isHeld ? dueAfter(this.#holdMs) : { due: dueMs, optional: headers.optional }
    return {
      due,
      state: this.#replaces !== '' ? SlotState.condition : isHeld ? SlotState.held : SlotState.waiting,
      priority: this.#priority + 1,
      attempts: 0,
      token: 0,
      idempotencyKey: this.#replaces || idempotencyKey,
      optional: hasOptional
        ? { ...optional, ...this.condition, afterReleaseMs: isHeld ? Math.max(0, delayMs) + 1 : 0 }
        : optional
    }
  }

  #takeCondition (action: ConditionAction, target: string): AppendProblem {
    if (this.condition !== undefined) return AppendProblem.severalConditions
    this.condition = { action, target }
    return target === '' ? AppendProblem.targetMalformed : AppendProblem.none
  }
}

/**
 * Stores a cancel or release request. It gets an empty body so that it can be moved in the log like any message.
 * @param token  from {@link forwardingToken}
 */
export function putCondition (
  entries: EntryWriter,
  index: number,
  { action, target }: Condition,
  nowMs: number,
  token = 0
): void {
  entries.reserve(bodyHeadBytes)
  finishBody(entries.bytes, entries.end, entries.end + bodyHeadBytes, nowMs, 0, 0)
  entries.end += bodyHeadBytes
  entries.put(index, {
    due: token === 0 ? 0 : fixedDeadline(nowMs),
    state: SlotState.condition,
    priority: 0,
    attempts: 0,
    token,
    idempotencyKey: '',
    optional: { action, target }
  }, bodyHeadBytes)
}

export interface Forwarding {
  /** Whether every cancel or release that misses is tried in the other partitions. */
  readonly forwardsByName?: boolean
  /** Whether partitions were added while named messages waited, which is the only reason below the new level. */
  readonly forwardsConditions?: boolean
}

/** The token of a condition whose place is not known yet. Hashes of keys lie below it, and partitions above. */
export const placeSought = 2 ** 32

/**
 * Returns the token of a new condition, which is 0 unless it may be forwarded.
 * @param isHere  whether its target waits in this partition
 */
export function forwardingToken (limits: Forwarding, isHere: boolean, bytes: Uint8Array, keyAt: number): number {
  if (limits.forwardsByName === true) return isHere ? 0 : placeSought
  return limits.forwardsConditions === true ? keyHashAt(bytes, keyAt) : 0
}

export const seeksPlace = (slots: PendingSlots, slot: number): boolean => slots.rare(slot).token === placeSought

export const placeColumns = ({ partition, end }: { readonly partition: number, readonly end: number }) => (
  { token: placeSought + 1 + partition, due: fixedDeadline(end) }
)

/** Returns what other partitions need to know about a condition, which is nothing while it seeks its place. */
export function routeOf (slots: PendingSlots, slot: number) {
  const [{ token }, due] = [slots.rare(slot), slots.due(slot)]
  if (token < placeSought) return { keyHash: token, arrivedMs: due }
  return token === placeSought ? {} : { place: { partition: token - placeSought - 1, end: due } }
}

/** Hashes the key of a record or body, whose length is at `keyAt`. The result is 0 only for a null key. */
export function keyHashAt (bytes: Uint8Array, keyAt: number): number {
  const length = varint(bytes, keyAt)
  return length < 0 ? 0 : (murmur2(bytes.subarray(next, next + length)) >>> 1) + 1
}

/**
 * Whether the slot is a cancel or release that has missed here, and has yet to be tried in the other partitions. If its
 * transaction commits during the search for its place, the miss can be stored after the token was cleared.
 */
export const isForwarded = (slots: PendingSlots, slot: number): boolean =>
  slots.state(slot) === SlotState.condition && slots.rare(slot).attempts === 1 && slots.rare(slot).token !== 0

/** A pending message can ask to cancel or release another one. Returns that request, if this message has one. */
export function carriedConditionOf ({ optional }: PendingSlots, slot: number): Condition | undefined {
  const action = optional.number(slot, 'action') as ConditionAction
  return action === ConditionAction.none ? undefined : { action, target: optional.text(slot, 'target') }
}

const delayedStates: readonly number[] = [SlotState.waiting, SlotState.held, SlotState.condition, SlotState.open]

/** Whether any delayed message has an idempotency key, or will cancel or release one. It may scan all slots. */
export function dependsOnKeys (slots: PendingSlots): boolean {
  for (let slot = 0; slot < slots.end; slot++) {
    if (!delayedStates.includes(slots.state(slot))) continue
    if (slots.rare(slot).idempotencyKey !== '' || carriedConditionOf(slots, slot) !== undefined) return true
  }
  return false
}

/** Reads a stored request to cancel, release or replace a message: the action, and its target's idempotency key. */
export function conditionOf (slots: PendingSlots, slot: number): Condition {
  const { idempotencyKey } = slots.rare(slot)
  return idempotencyKey === ''
    ? carriedConditionOf(slots, slot)!
    : { action: ConditionAction.replace, target: idempotencyKey }
}

/** Returns the state that a message enters after it has replaced an older message with the same key. */
export const replacingStateOf = ({ optional }: PendingSlots, slot: number): SlotState =>
  optional.number(slot, 'afterReleaseMs') === 0 ? SlotState.waiting : SlotState.held

/** Returns how long a held message still waits for delivery after a client releases it. */
export const afterReleaseMsOf = ({ optional }: PendingSlots, slot: number): number =>
  optional.number(slot, 'afterReleaseMs') - 1

export function priorityOf (slots: PendingSlots, slot: number): number {
  const priority = slots.priority(slot)
  return priority === 0 ? defaultMessagePriority : priority - 1
}

/** A held message that is due expires. Its own priority is ignored then, because that applies only to delivery. */
export const dueRankOf = (slots: PendingSlots, slot: number): number =>
  slots.state(slot) === SlotState.held ? defaultMessagePriority : priorityOf(slots, slot)
