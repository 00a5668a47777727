/**
 * Decides which jobs of a put request are new, and assigns their ids. All ids are assigned before any job is written,
 * because a child job stores the id of its parent, which comes later in the request.
 */
import type { PendingSlots } from '../../../../storage/pending/slots.ts'
import type { NewJob } from '../messages.ts'

export interface JobNumbers {
  /** Each job's id. New ids are above `highestJob`. If the root of a job tree is a duplicate, its descendants get 0. */
  readonly ids: readonly number[]
  /** The indexes of duplicate jobs, whose idempotency key is already stored or appears earlier in the request. */
  readonly known: readonly number[]
  /** The idempotency keys of the new jobs, see {@link scopedKey}. */
  readonly keys: readonly string[]
  /** For each job in a flow (a tree of jobs), the index of the root job. Undefined if the request has no flow. */
  readonly roots: ReadonlyArray<number | undefined> | undefined
}

const nothing: readonly never[] = []

/** Combines a tube and an idempotency key, which is unique only within its tube. */
export const scopedKey = (tube: string, idempotencyKey: string): string => `${tube.length} ${tube}${idempotencyKey}`

export function numberJobs (jobs: readonly NewJob[], slots: PendingSlots, highestJob: number): JobNumbers {
  /**
   * Maps each duplicate job's index in the request to the id of the stored original. If the original is in this same
   * request, the value is the bitwise NOT (`~`) of the original's index instead.
   */
  let duplicates: Map<number, number> | undefined
  let firsts: Map<string, number> | undefined
  for (let index = 0; index < jobs.length; index++) {
    const { tube, ownId } = jobs[index]!
    if (ownId === '') continue
    const slot = slots.jobs!.findByKey(tube, ownId)
    const key = scopedKey(tube, ownId)
    const first = firsts?.get(key)
    if (slot === -1 && first === undefined) (firsts ??= new Map()).set(key, index)
    else (duplicates ??= new Map()).set(index, first === undefined ? slots.id(slot) : ~first)
  }
  const roots = rootsOf(jobs)
  const ids: number[] = []
  for (let index = 0, id = highestJob; index < jobs.length; index++) {
    const duplicate = duplicates?.get(index)
    if (duplicate !== undefined) ids.push(duplicate < 0 ? ids[~duplicate]! : duplicate)
    else ids.push(duplicates?.has(roots?.[index] ?? index) === true ? 0 : ++id)
  }
  return {
    ids,
    known: duplicates === undefined ? nothing : [...duplicates.keys()],
    keys: firsts === undefined ? nothing : [...firsts.keys()],
    roots
  }
}

function rootsOf (jobs: readonly NewJob[]): Array<number | undefined> | undefined {
  let roots: Array<number | undefined> | undefined
  for (let index = jobs.length - 1; index >= 0; index--) {
    const { parent } = jobs[index]!
    if (parent === undefined) continue
    roots ??= new Array<number | undefined>(jobs.length)
    roots[index] = roots[parent] ??= parent
  }
  return roots
}
