/**
 * Computes the due times that a leader stores. See "Delays during a clock jump" in docs/internals/controller.md.
 *
 * A slot that goes by the machine's clock during an estimate keeps its mark, so in a later estimate it may be late, or
 * early if no clock may be right then. Jobs need none, because clients turn their dates into durations.
 */
import type { Brand } from '../../base/brand.ts'
import { clockToleranceMs, type UnconfirmedJump, type WallMs } from '../../base/timing/dates.ts'
import type { OptionalColumns } from './optional-columns.ts'

/** A due time that may be stored; 0 means at once. The sum of a date and a delay is none: use {@link dueAfter}. */
export type Deadline = Brand<number, 'Deadline'> | 0

/** Returns a deadline that stays whatever the clock does, such as a date that a client has named. */
export const fixedDeadline = (atMs: number): Deadline => atMs as Deadline

/** The columns that say when a slot is due. They must be stored together. */
export interface Due {
  readonly due: Deadline
  readonly optional?: OptionalColumns | undefined
}

export const noJump: OptionalColumns = { beganMs: 0, otherBeganMs: 0 }

/** Returns the columns by which a due time that counts from `beganMs` is corrected when the clock jump ends. */
export function jumpColumns (beganMs: number, jump: UnconfirmedJump | undefined): OptionalColumns | undefined {
  if (jump === undefined) return undefined
  const isOther = (dateMs: number): boolean => Math.abs(dateMs - beganMs) > clockToleranceMs
  return { beganMs, otherBeganMs: Math.floor([jump.dateMs, jump.latestMs].find(isOther) ?? 0) }
}

/** Returns the columns of a slot that goes by the machine's clock, or undefined if no estimate is ahead of that. */
export function machineColumns (jump: UnconfirmedJump | undefined): OptionalColumns | undefined {
  if (!jump?.leadMs) return undefined
  return { beganMs: 0, otherBeganMs: jump.dateMs - jump.leadMs }
}

/**
 * Returns when a delay that begins now ends. During a clock jump, it counts from the date that is expected then.
 * @param optional  the slot's other optional columns
 */
export function dueAfter (
  delayMs: number,
  wallMs: WallMs,
  jump: UnconfirmedJump | undefined,
  optional?: OptionalColumns
): Due {
  const beganMs = jump !== undefined && delayMs < jump.leftMs ? jump.dateMs : wallMs
  const columns = jumpColumns(beganMs, jump)
  return { due: beganMs + delayMs as Deadline, optional: columns ? { ...optional, ...columns } : optional }
}
