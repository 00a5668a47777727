/**
 * Parses the headers of conditional delivery (see domain/conditions.ts), and maps them to a row's columns.
 *
 * | message | state | columns |
 * |---|---|---|
 * | cancels or releases at once | `signal` | `action`, `target`; the body is empty |
 * | cancels or releases when it is delivered | its own | `action`, `target` |
 * | replaces | `signal` | the idempotency key that it will take |
 * | is held | `held` | `due` is the expiry; `afterReleaseMs` |
 *
 * In a column, 0 means absent. The priority and the delay after a release are therefore stored plus one.
 */
import { AppendProblem } from '../domain/append-problem.ts'
import { conditionHeaders, defaultMessagePriority, messagePriorityMax, SignalAction } from '../domain/conditions.ts'
import { bodyHeadBytes, finishBody } from './body.ts'
import type { Columns, EntryWriter } from './entries.ts'
import type { Header } from './header.ts'
import { type Rows, RowState } from './rows.ts'

/** An action on the pending message whose idempotency key is `target`. */
export interface Signal {
  readonly action: SignalAction
  readonly target: string
}

/** The values of a message's other headers. The numbers are -1 if no header gives them. */
export interface ScheduleHeaders {
  readonly dueMs: number
  /** The delay that `dueMs` was computed from, unless the message names a moment. */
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

/** The conditions of one message. */
export class Conditions {
  /** The cancel or release that the message carries. */
  signal: Signal | undefined
  #replaces = ''
  #holdMs = none
  #priority = none

  /** Parses a header that begins like a scheduling header, but sets neither a time nor an idempotency key. */
  take (header: Header): AppendProblem {
    if (header.is(names.cancel)) return this.#takeSignal(SignalAction.cancel, header.idempotencyKey())
    if (header.is(names.release)) return this.#takeSignal(SignalAction.release, header.idempotencyKey())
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

  /** Whether the message waits in a row, instead of being visible at once. */
  isPending ({ dueMs }: ScheduleHeaders): boolean {
    return dueMs !== none || this.#holdMs !== none
  }

  /** Checks that all headers of the message fit together. */
  check (headers: ScheduleHeaders, hasValue: boolean, delayMsMax: number): AppendProblem {
    const { dueMs, delayMs, idempotencyKey } = headers
    if (!this.isPending(headers)) {
      const needsDelay = this.#replaces !== '' || this.#priority !== none || idempotencyKey !== ''
      return needsDelay ? AppendProblem.delayMissing : AppendProblem.none
    }
    if (this.signal !== undefined && !hasValue) return AppendProblem.valueMissing
    if (this.#replaces !== '' && idempotencyKey !== '' && this.#replaces !== idempotencyKey) {
      return AppendProblem.severalKeys
    }
    if (this.#holdMs === none) return AppendProblem.none
    if (this.#replaces === '' && idempotencyKey === '') return AppendProblem.holdWithoutKey
    if (dueMs !== none && delayMs === none) return AppendProblem.holdWithMoment
    return this.#holdMs + Math.max(0, delayMs) > delayMsMax ? AppendProblem.holdTooLong : AppendProblem.none
  }

  /**
   * Returns the columns of a pending message.
   * @param dueAfter  returns the time at which a delay that begins now ends
   */
  columns ({ dueMs, delayMs, idempotencyKey }: ScheduleHeaders, dueAfter: (delayMs: number) => number): Columns {
    const isHeld = this.#holdMs !== none
    const hasOptional = isHeld || this.signal !== undefined
    return {
      due: isHeld ? dueAfter(this.#holdMs) : dueMs,
      state: this.#replaces !== '' ? RowState.signal : isHeld ? RowState.held : RowState.waiting,
      priority: this.#priority + 1,
      attempts: 0,
      token: 0,
      idempotencyKey: this.#replaces || idempotencyKey,
      optional: hasOptional ? { ...this.signal, afterReleaseMs: isHeld ? Math.max(0, delayMs) + 1 : 0 } : undefined
    }
  }

  #takeSignal (action: SignalAction, target: string): AppendProblem {
    if (this.signal !== undefined) return AppendProblem.severalSignals
    this.signal = { action, target }
    return target === '' ? AppendProblem.targetMalformed : AppendProblem.none
  }
}

/** Writes the row of a cancel or release. Its body is empty but valid, so that the row is relocated like any other. */
export function putSignal (entries: EntryWriter, index: number, { action, target }: Signal, nowMs: number): void {
  entries.reserve(bodyHeadBytes)
  finishBody(entries.bytes, entries.end, entries.end + bodyHeadBytes, nowMs, 0, 0)
  entries.end += bodyHeadBytes
  entries.put(index, {
    due: 0,
    state: RowState.signal,
    priority: 0,
    attempts: 0,
    token: 0,
    idempotencyKey: '',
    optional: { action, target }
  }, bodyHeadBytes)
}

/** Returns the cancel or release that a row carries, if any. */
export function carriedSignalOf ({ optional }: Rows, row: number): Signal | undefined {
  const action = optional.number(row, 'action') as SignalAction
  return action === SignalAction.none ? undefined : { action, target: optional.text(row, 'target') }
}

/** Returns what a row in the state `signal` does. */
export function signalOf (rows: Rows, row: number): Signal {
  const { idempotencyKey } = rows.rare(row)
  return idempotencyKey === '' ? carriedSignalOf(rows, row)! : { action: SignalAction.replace, target: idempotencyKey }
}

/** Returns the state that a replacement has once it owns its key. */
export const replacingStateOf = ({ optional }: Rows, row: number): RowState =>
  optional.number(row, 'afterReleaseMs') === 0 ? RowState.waiting : RowState.held

/** Returns the delay that a held message has after its release. */
export const afterReleaseMsOf = ({ optional }: Rows, row: number): number => optional.number(row, 'afterReleaseMs') - 1

export function priorityOf (rows: Rows, row: number): number {
  const { priority } = rows.rare(row)
  return priority === 0 ? defaultMessagePriority : priority - 1
}
