/**
 * Decides which puts the queue accepts while a replica is short of memory. Workers must be able to put follow-up jobs,
 * or they could not finish the jobs that fill the broker. All tubes share one table, but each is judged by its size.
 */
import { SlotState } from '../../../../storage/pending/slots.ts'
import { type MemoryRefusal, type ReplicaMemory, stateLimits } from '../../../common/state-memory.ts'
import type { JobTables } from '../job-dependencies.ts'
import { chargedSlots } from '../job-slots.ts'
import type { NewJob, PutJobs } from '../messages.ts'

export type JobsByTube = ReadonlyMap<string, number>

export function countByTube (jobs: readonly NewJob[]): JobsByTube {
  const counts = new Map<string, number>()
  for (const { tube } of jobs) counts.set(tube, (counts.get(tube) ?? 0) + 1)
  return counts
}

export class JobAdmission {
  readonly #memory: ReplicaMemory
  readonly #tables: Readonly<JobTables>
  /** The jobs that were accepted during a shortage and are not in their tubes yet. */
  readonly inFlight = new Map<string, number>()

  constructor (memory: ReplicaMemory, tables: Readonly<JobTables>) {
    this.#memory = memory
    this.#tables = tables
  }

  get isShort (): boolean {
    return this.#memory.shortage() !== undefined
  }

  /** @param unapplied  the number of all new jobs that the store has not applied yet */
  refusal (jobs: JobsByTube, origin: PutJobs['origin'], unapplied: number): MemoryRefusal | undefined {
    const { slots, tubes } = this.#tables
    let [added, largest, haveWorkers] = [0, 0, true]
    for (const [name, count] of jobs) {
      const tube = tubes.find(name)
      added += count
      largest = Math.max(largest, (tube?.unfinishedCount ?? 0) + (this.inFlight.get(name) ?? 0) + count)
      haveWorkers &&= tube !== undefined && tube.running + tube.waiting.size > 0
    }
    const isSmall = Math.max(added, largest) <= stateLimits.smallTableMax
    const mayBeWorker = origin === undefined && slots.countIn(SlotState.reserved) > 0
    const drains = origin === 'worker' || (isSmall && haveWorkers) || (mayBeWorker && 'perhaps')
    const held = chargedSlots(slots) + unapplied
    return this.#memory.refusal('jobs', { table: this, held, added, isSmall, drains })
  }

  count (jobs: JobsByTube, times: 1 | -1): void {
    for (const [name, count] of jobs) {
      const sum = (this.inFlight.get(name) ?? 0) + times * count
      if (sum === 0) this.inFlight.delete(name)
      else this.inFlight.set(name, sum)
    }
  }
}
