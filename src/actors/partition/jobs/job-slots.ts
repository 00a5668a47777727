/** Helpers for the records stored in `__jobs`: they tell jobs from other records, and interpret optional fields. */
import { type FieldName, fieldsFrom } from '../../../protocol/domain/job-fields.ts'
import { hasOptions } from '../../../protocol/domain/job-options.ts'
import { runTrace } from '../../../protocol/domain/schedules/run-trace.ts'
import { bodyHeadBytes } from '../../../storage/pending/body.ts'
import type { OptionalColumns } from '../../../storage/pending/optional-columns.ts'
import { type PendingSlots, SlotState } from '../../../storage/pending/slots.ts'
import type { JobOutcome, NewJob } from './messages.ts'

/** The due time of a job without a delay. Using 0 means that setting the clock back cannot delay the job. */
export const atOnce = 0
/** The values of the column `outcome`, which are stored in the log. */
export const StoredOutcome = { completed: 1, failed: 2, cancelled: 3, resultDropped: 4 } as const
/** How the log encodes a job's `onChildFailure` setting. Every job of a flow has one of these values. */
export const StoredPolicy = { fail: 1, run: 2 } as const

/** Returns a job's index in the store. Returns -1 if the id is unknown or names something else, like tube limits. */
export function findJob (slots: PendingSlots, id: number): number {
  const slot = slots.find(id)
  return isJob(slots, slot) ? slot : -1
}

export function isJob (slots: PendingSlots, slot: number): boolean {
  const state = slots.state(slot)
  return state === SlotState.job || state === SlotState.reserved || state === SlotState.buried ||
    state === SlotState.done
}

/** Counts the records, except for receipts, results and the usage of keys, which have limits of their own. */
export const chargedSlots = (slots: PendingSlots): number =>
  slots.count - slots.countIn(SlotState.receipt) - slots.countIn(SlotState.result) - slots.countIn(SlotState.keyUsage)

/** Returns whether the job completed, failed or was cancelled, or undefined if it has not ended. */
export function outcomeOf ({ optional }: PendingSlots, slot: number): JobOutcome | undefined {
  const outcome = optional.number(slot, 'outcome')
  if (outcome === 0) return undefined
  return outcome === StoredOutcome.failed ? 'failed' : outcome === StoredOutcome.cancelled ? 'cancelled' : 'completed'
}

export const isResultDropped = ({ optional }: PendingSlots, slot: number): boolean =>
  optional.number(slot, 'outcome') === StoredOutcome.resultDropped

/** Whether the job's body is the value that it was put with. */
export const hasValue = (slots: PendingSlots, slot: number): boolean =>
  slots.state(slot) !== SlotState.done || slots.optional.number(slot, 'hasValue') === 1

/** Returns the id of the slot for a job's result. These ids are apart from those of all other records. */
export const resultIdOf = (jobId: number): number => 2 ** 52 + 2 ** 51 + 2 ** 50 + jobId

/** Returns the slot whose body is a job's result, which may be the job's own, or -1 if there is none. */
export function resultSlotOf (slots: PendingSlots, slot: number): number {
  if (slots.state(slot) !== SlotState.done) return -1
  const apart = slots.find(resultIdOf(slots.id(slot)))
  return apart !== -1 || hasValue(slots, slot) ? apart : slot
}

const payloadBytesOf = (slots: PendingSlots, slot: number): number => slots.bodyBytes(slot) - bodyHeadBytes

export const valueBytesOf = (slots: PendingSlots, slot: number): number =>
  hasValue(slots, slot) ? payloadBytesOf(slots, slot) : 0

export function resultBytesOf (slots: PendingSlots, slot: number): number {
  const result = resultSlotOf(slots, slot)
  return result === -1 ? 0 : payloadBytesOf(slots, result)
}

/** Returns when a buried or done job became so. */
export const endMsOf = (slots: PendingSlots, slot: number): number =>
  slots.due(slot) - (slots.state(slot) === SlotState.done ? slots.optional.number(slot, 'keepMs') : 0)

/** Whether the job's result may be stored, so that its worker should send one. */
export const keepsResult = ({ optional }: PendingSlots, slot: number): boolean =>
  optional.number(slot, 'keepMs') !== 0 || optional.number(slot, 'parent') !== 0

/** If a schedule has put the job, returns its run's key, and the trace that the jobs of a flow share. */
export function runOf (slots: PendingSlots, slot: number): { runKey: string, trace?: string } | undefined {
  if (slot === -1) return undefined
  const parent = slots.optional.number(slot, 'parent')
  if (parent !== 0) return runOf(slots, slots.find(parent))
  if (slots.optional.number(slot, 'isRun') === 0) return undefined
  const runKey = slots.jobs!.idempotencyKey(slot)
  const isFlow = slots.optional.number(slot, 'onChildFailure') !== 0
  return isFlow ? { runKey, trace: runTrace(`${slots.id(slot)} ${runKey}`) } : { runKey }
}

/**
 * Returns the optional fields to store with a new job, or undefined if it has no options and is in no flow.
 * @param parent  the id of the job's parent, or 0
 * @param putMs  the time of the put, or 0 if it must not be stored yet
 */
export function optionalColumnsOf (
  job: NewJob,
  parent: number,
  isInFlow: boolean,
  putMs: number
): OptionalColumns | undefined {
  const { debounceId, onChildFailure = 'fail' } = job
  if (!isInFlow && !hasOptions(job)) return undefined
  const hasPolicy = isInFlow || job.onChildFailure !== undefined
  const fields: Pick<OptionalColumns, FieldName> = fieldsFrom(({ field }) => job[field])
  return {
    ...fields,
    parent,
    onChildFailure: hasPolicy ? StoredPolicy[onChildFailure] : 0,
    debounceId,
    putMs: fields.keepMs && putMs,
    retries: (job.retries ?? -1) + 1,
    backOffMs: (job.backOffMs ?? -1) + 1
  }
}
