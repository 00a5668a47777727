/**
 * A *run* is a producer's transactional batches in one partition, with neither its marker nor a hole between them. A
 * *hole* is a range of lost offsets. A run is *broken* if a hole or the log's end comes before its producer's next
 * marker, because that marker may then belong to a later transaction.
 *
 * ```
 *  batch batch | hole 0 | batch | hole 1 | batch marker | batch   (end of the log)
 *  `- broken -'           broken           whole          broken
 * ```
 */
import type { Marker } from '../../protocol/record/transaction-marker.ts'
import type { OutcomeSearch } from './outcome-search.ts'

export interface Run {
  readonly search: OutcomeSearch
  readonly start: number
  end: number
  /** Whether a marker of the producer may be lost between its last known one and this run. */
  readonly followsLoss: boolean
  /** Whether its transaction may have begun in a hole. */
  readonly mayLackStart: boolean
  hasPendingMessages: boolean
  /** The index of the first hole after the run, which is also the number of holes before it. */
  readonly nextHole: number
  /** The index of the first hole after the producer's next batch or marker. Undefined if the log has neither. */
  holesEnd?: number
  /** The producer's next marker in this partition. */
  nextMarker?: Marker
}

/** A partition or a restore that ends a transaction itself may have guessed its number and its outcome. */
export const isFromCoordinator = ({ coordinatorTerm }: Marker): boolean => coordinatorTerm > 0
