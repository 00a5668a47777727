/** Computes the due times that a leader stores. See "Delays that begin in doubt" in docs/internals/controller.md. */
import type { Brand } from '../../base/brand.ts'
import { clockToleranceMs, type UnconfirmedJump, type WallMs } from '../../base/timing/dates.ts'
import type { OptionalColumns } from './optional-columns.ts'

/** A due time that may be stored; 0 means at once. The sum of a date and a delay is none: use {@link dueAfter}. */
export type Deadline = Brand<number, 'Deadline'> | 0

/** Returns a deadline that stays whatever the clock does, such as a date that a client has named. */
export const fixedDeadline = (atMs: number): Deadline => atMs as Deadline

/** The columns that say when a row is due. They must be stored together. */
export interface Due {
  readonly due: Deadline
  readonly optional?: OptionalColumns | undefined
}

export interface Doubt extends UnconfirmedJump {
  /** Whether the cluster's feature level allows {@link doubtColumns}. */
  readonly canStore: boolean
}

export const noDoubt: OptionalColumns = { beganMs: 0, otherBeganMs: 0 }

/** Returns the columns by which a due time that counts from `beganMs` is corrected when the doubt ends. */
export function doubtColumns (beganMs: number, doubt: Doubt | undefined): OptionalColumns | undefined {
  if (doubt?.canStore !== true) return undefined
  const isOther = (dateMs: number): boolean => Math.abs(dateMs - beganMs) > clockToleranceMs
  return { beganMs, otherBeganMs: Math.floor([doubt.dateMs, doubt.latestMs].find(isOther) ?? 0) }
}

/** Returns the columns of a row that goes by the machine's clock, or undefined if no estimate is ahead of that. */
export function machineColumns (doubt: Doubt | undefined): OptionalColumns | undefined {
  if (doubt?.canStore !== true || !doubt.leadMs) return undefined
  return { beganMs: 0, otherBeganMs: doubt.dateMs - doubt.leadMs }
}

/**
 * Returns when a delay that begins now ends. In doubt, it counts from the date that is expected to be in use then.
 * @param optional  the row's other optional columns
 */
export function dueAfter (delayMs: number, wallMs: WallMs, doubt: Doubt | undefined, optional?: OptionalColumns): Due {
  const beganMs = doubt !== undefined && delayMs < doubt.leftMs ? doubt.dateMs : wallMs
  const columns = doubtColumns(beganMs, doubt)
  return { due: beganMs + delayMs as Deadline, optional: columns ? { ...optional, ...columns } : optional }
}
