/**
 * Ends the transactions that a backup caught unfinished. A transaction is committed if its coordinator was committing
 * it, or if a repair or salvage has decided so. The restore ends it in each log itself, because after a salvage the
 * coordinator may not know of the transaction, or may believe that it has ended everywhere.
 */
import type { OffsetsEnded } from '../../actors/coordinator/groups/group-entry.ts'
import type { StagedOffsets } from '../../actors/coordinator/groups/staged-offsets.ts'
import type { PartitionState } from '../../actors/partition/partition-state.ts'
import type {
  SavedMetadata,
  TransactionMetadata,
  TransactionTable
} from '../../actors/coordinator/transactions/transaction-table.ts'
import type { Manifest, Outcomes, PartitionName } from '../../backup/manifest.ts'
import { markerBatch, markerBytes } from '../../protocol/record/transaction-marker.ts'

export class RestoredTransactions {
  /** The time of the backup. Every founder must write the same bytes, so none may read its own clock. */
  readonly #at: number
  /** The transactions that the coordinators have yet to end, by producer id and epoch. */
  readonly #ending = new Map<string, TransactionMetadata>()

  constructor ({ createdMs }: Manifest) {
    this.#at = createdMs
  }

  /** Aborts a coordinator's open transactions, and notes all outcomes. Call it for every coordinator first. */
  rewrite (table: TransactionTable): void {
    for (const { id, number, phase, writer, identity, previous } of table.byId.values()) {
      if (writer === null) continue
      if (phase === 'open') {
        const abort = { isCommit: false, cause: 'replaced', markerEpoch: writer.epoch + 1 } as const
        table.apply({ kind: 'ending', id, number, ...abort, next: identity, previous, at: this.#at })
      }
      const metadata = table.byId.get(id)!
      if (metadata.phase === 'ending') this.#ending.set(`${writer.producerId}/${writer.epoch}`, metadata)
    }
    table.restore([table.snapshot()[0].map(metadata => this.withoutOwners(metadata))])
  }

  /** Rejects the original cluster's producers. One of them could otherwise commit the second half of a transaction. */
  withoutOwners ([id, timeoutMs, at, _identity, _previous, ...transaction]: SavedMetadata): SavedMetadata {
    return [id, timeoutMs, at, null, null, ...transaction]
  }

  /** Returns a commit or abort record for each transaction that is open in a partition. */
  markersFor (
    { topicId, partition }: PartitionName,
    { transactions, producers }: PartitionState,
    decided: Outcomes | undefined
  ): Uint8Array[] {
    return (transactions?.inherited() ?? []).map(producerId => {
      const epoch = transactions!.openEpoch(producerId)!
      const endedNumber = producers.endedOf(producerId)?.number ?? 0
      const known = this.#ending.get(`${producerId}/${epoch}`)
      // The coordinator's transaction is a different one if it has already ended here, or never wrote here.
      const isSame = decided === undefined && known !== undefined && known.number > endedNumber &&
        known.participants.without([[topicId, [partition]]]).length === 0
      const { number, isCommit } = isSame
        ? known
        : { number: endedNumber + 1, isCommit: decided?.committed.includes(producerId) === true }
      // The restored coordinator will send its own marker, whose epoch must not be lower than this one's.
      const marker = { producerId, epoch: known?.markerEpoch ?? epoch + 1, number, isCommit, coordinatorTerm: 0 }
      return markerBatch(marker, this.#at, new Uint8Array(markerBytes))
    })
  }

  /** Returns the entries that commit or discard the consumer offsets of open transactions. */
  endingsFor (staged: StagedOffsets, decided: Outcomes | undefined): OffsetsEnded[] {
    return staged.save()[0].map(([producerId, epoch, number]) => {
      const known = this.#ending.get(`${producerId}/${epoch}`)
      const isCommit = decided?.committed.includes(producerId) ?? (known?.number === number && known.isCommit)
      return { kind: 'offsets-ended', producerId, number, isCommit, at: this.#at }
    })
  }
}
