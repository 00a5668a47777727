/**
 * Seeks the outcome of a transaction whose marker is lost. Its batches do not carry its number, so the search narrows
 * the range of possible numbers, and accepts an outcome only if all transactions in that range had it.
 *
 * The search reads at most the cluster's last 100 backups, and keeps the markers of at most {@link outcomesMax}
 * transactions. The outcome of a wider range stays unknown.
 *
 * It relies on two rules: markers are written only after the coordinator's decision is committed, and a transaction
 * begins only after all markers of the previous one are. An open transaction proves an abort only in a coordinator that
 * cannot lag, because another partition may already have its commit. An epoch that a timeout has raised only ends the
 * range, because an older client's earlier transactions share one epoch.
 */
import type { Identity } from '../../actors/coordinator/transactions/transaction-entry.ts'
import type { TransactionMetadata } from '../../actors/coordinator/transactions/transaction-table.ts'
import type { Marker } from '../../protocol/record/transaction-marker.ts'

export const outcomesMax = 4096

export class OutcomeSearch implements Identity {
  readonly producerId: number
  readonly epoch: number
  /** The lowest and the highest number that the transaction can have. */
  first: number
  last: number
  /** Whether each transaction was committed, by number. The value is undefined where markers disagree. */
  readonly #marked = new Map<number, boolean | undefined>()
  /** The same according to the coordinators. */
  readonly #decided = new Map<number, boolean>()
  /** The number of a commit that was written in this epoch and raised it. Such a client uses each epoch once. */
  #raising: number | undefined
  #isEpochShared = false

  constructor ({ producerId, epoch }: Identity, first: number, last = Infinity) {
    this.producerId = producerId
    this.epoch = epoch
    this.first = first
    this.last = last
  }

  /** The transaction's number, if only one is possible. */
  get number (): number | undefined {
    if (this.first === this.last) return this.first
    return this.#raising === this.last && this.first < this.last && !this.#isEpochShared ? this.last : undefined
  }

  /** Undefined if the outcome cannot be proved. */
  get isCommit (): boolean | undefined {
    const first = this.number ?? this.first
    const outcome = first > this.last ? undefined : this.#outcomeOf(first)
    if (outcome === undefined) return undefined
    for (let number = first + 1; number <= this.last; number++) {
      if (this.#outcomeOf(number) !== outcome) return undefined
    }
    return outcome
  }

  narrow (first: number, last: number): void {
    this.first = Math.max(this.first, first)
    this.last = Math.min(this.last, last)
  }

  /** @param writerEpoch  the epoch of the batches that the marker ends, if any of them is at hand */
  addMarker (marker: Marker, writerEpoch: number | undefined): void {
    const { number, isCommit } = marker
    this.#compareEpochs(marker, writerEpoch)
    if (number < this.first || number > this.last) return
    if (this.#marked.has(number)) {
      if (this.#marked.get(number) !== isCommit) this.#marked.set(number, undefined)
    } else if (this.#marked.size < outcomesMax) this.#marked.set(number, isCommit)
  }

  /** @param isCurrent  whether the coordinator cannot lag any partition */
  addMetadata (
    { number, phase, writer, identity, isCommit, markerEpoch }: TransactionMetadata,
    isCurrent: boolean
  ): void {
    if (isCurrent || identity?.producerId !== this.producerId || identity.epoch > this.epoch) this.narrow(0, number)
    if (phase !== 'open') this.#compareEpochs({ number, isCommit, epoch: markerEpoch }, writer!.epoch)
    else this.#compareWriter(number, writer!.epoch, writer!.epoch)
    if (phase !== 'open' || isCurrent) this.#decided.set(number, phase !== 'open' && isCommit)
  }

  /** A marker has the epoch of its transaction's batches or the next one, and no later transaction has a lower one. */
  #compareEpochs (
    { number, epoch, isCommit }: Pick<Marker, 'number' | 'epoch' | 'isCommit'>,
    writerEpoch: number | undefined
  ): void {
    this.#compareWriter(number, writerEpoch ?? epoch - 1, writerEpoch ?? epoch)
    if (epoch > this.epoch) this.narrow(0, number)
    if (writerEpoch !== this.epoch) return
    if (epoch === writerEpoch) this.#isEpochShared = true
    else if (isCommit) this.#raising = number
  }

  #compareWriter (number: number, epochMin: number, epochMax: number): void {
    if (epochMax < this.epoch) this.narrow(number + 1, Infinity)
    if (epochMin > this.epoch) this.narrow(0, number - 1)
  }

  /** A marker comes before the coordinator, whose salvaged log may end with a decision that was never committed. */
  #outcomeOf (number: number): boolean | undefined {
    return (this.#marked.has(number) ? this.#marked : this.#decided).get(number)
  }
}
