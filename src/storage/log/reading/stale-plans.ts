/**
 * Tells a stale read plan from a real fault. Compaction or retention may replace or remove a file after a read was
 * planned, which is no error: the next plan names the new file. If plans keep naming a file that is not there, the log
 * is damaged.
 */
import type { Clock } from '../../../base/clock.ts'
import { BoundedMap } from '../../../base/collections/bounded.ts'
import { errorCode, isMissing } from '../../disk/disk.ts'
import type { ReadPlan } from './read-plan.ts'

/** A read reports this position, with no error or batches, if its file was replaced or removed since planning. */
export const stalePosition = -1
/**
 * Compaction or retention may replace or remove a file just before it is read. So a read that misses its file counts as
 * an error only once reads have been missing that file for this long. Without the limit, consumers would wait for ever
 * for a file that an operator has removed.
 */
const staleMsMax = 5000
const filesMax = 1000

export const replacedError = (path: string): Error =>
  Object.assign(new Error(`${path} does not hold the batches that the log expects`), { code: 'ESTALE' })

/** Whether the file, or a batch in it, is not where the plan says. */
export const isMisplaced = (error: unknown): boolean => isMissing(error) || errorCode(error) === 'ESTALE'

export class StalePlans {
  readonly #clock: Clock
  /** For each version of a file, the time at which a read first found it missing or replaced, oldest first. */
  readonly #missedMs = new BoundedMap<string, number>(filesMax)

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** Whether a read's error means only that its file was replaced or removed after the read was planned. */
  explain (error: unknown, path: string, { fileId, version }: ReadPlan): boolean {
    if (!isMisplaced(error)) return false
    const key = `${path} ${fileId} ${version}`
    const nowMs = this.#clock.monotonicMs()
    const firstMs = this.#missedMs.get(key) ?? nowMs
    this.#missedMs.set(key, firstMs)
    return nowMs - firstMs <= staleMsMax
  }
}
