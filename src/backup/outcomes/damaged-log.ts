/** One partition of a repaired or salvaged backup, with what the manifest says about its damage. */
import { isLostExtent } from '../../backup/archived-partition.ts'
import { holesIn, overlap, without } from '../../backup/assembly/holdings.ts'
import { spansOf } from '../../backup/history.ts'
import type { Range } from '../../storage/objects/batches.ts'
import type { Loss } from '../../backup/losses.ts'
import type { PartitionCopy } from '../../backup/manifest.ts'
import { getObject } from '../../storage/objects/objects.ts'
import { storedBatches } from '../apply-outcomes.ts'
import type { Store } from '../../storage/objects/store.ts'
import { isGap } from '../../protocol/record/gap-batch.ts'
import { baseOffsetOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import type { DerivedState } from '../../replication/replica/replica-state.ts'
import { replicaState } from '../salvage/stored-states.ts'

export interface DamagedLogOptions {
  readonly store: Store
  readonly copy: PartitionCopy
  /** The losses of this partition. */
  readonly losses: readonly Loss[]
  /** Whether every gap counts as a hole, because the manifest does not say which ones damage has left. */
  readonly distrustsGaps: boolean
  /** Whether all logs of the backup end at one moment, unless they have lost their ends. */
  readonly endsTogether: boolean
}

export class DamagedLog {
  readonly #store: Store
  readonly #lost: readonly Range[]
  readonly #distrustsGaps: boolean
  readonly copy: PartitionCopy
  readonly lacksEnd: boolean
  /** Whether the log cannot lag any other, as in a cut or a single broker's folder, unless it has lost its end. */
  readonly isCurrent: boolean

  constructor ({ store, copy, losses, distrustsGaps, endsTogether }: DamagedLogOptions) {
    const lost = holesIn(losses)
    this.#store = store
    // A snapshot stands for the offsets before the log's first.
    this.#lost = losses.some(({ kind }) => kind === 'state') && copy.firstOffset > 0
      ? [{ start: 0, end: copy.firstOffset }, ...lost]
      : lost
    this.#distrustsGaps = distrustsGaps
    this.copy = copy
    this.lacksEnd = losses.some(({ kind }) => kind === 'newest') || lost.some(({ end }) => end > copy.end)
    this.isCurrent = endsTogether && !this.lacksEnd
  }

  get isDamaged (): boolean {
    return this.lacksEnd || this.#distrustsGaps || this.hasLost(this.copy.firstOffset, this.copy.end)
  }

  hasLost (start: number, end: number): boolean {
    return this.#lost.some(lost => overlap(lost, { start, end }))
  }

  /** Whether consumers get these offsets from the archived history, and not from the log. */
  isArchived (range: Range): boolean {
    return without(range, spansOf(this.copy).filter(span => !isLostExtent(span))).length === 0
  }

  /** Whether the batch stands for lost offsets. */
  isHole (batch: Uint8Array): boolean {
    return isGap(batch, 0) && (this.#distrustsGaps || this.hasLost(baseOffsetOf(batch, 0), nextOffsetOf(batch, 0)))
  }

  async load<State extends DerivedState> (state: State): Promise<State> {
    replicaState(state, await getObject(this.#store, this.copy.state))
    return state
  }

  async read (visit: (batch: Uint8Array) => void): Promise<void> {
    for await (const batches of storedBatches(this.#store, this.copy)) for (const batch of batches) visit(batch)
  }

  loss (fields: Omit<Loss, 'topic' | 'partition'>): Loss {
    return { topic: this.copy.topic, partition: this.copy.partition, ...fields }
  }
}
