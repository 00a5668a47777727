/**
 * Divides the retries that a ShareFetch allows among its partitions. They go to those whose retries have waited
 * longest, or the busiest partition would take each one that the client allows.
 */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { SessionPartition, ShareSession } from '../../share-session.ts'
import type { PartitionResult } from './share-request.ts'

interface Part {
  readonly known: SessionPartition
  readonly result: PartitionResult
}

export const hasRetries = ({ known, result }: Part): boolean =>
  known.retryCount > 0 && result.errorCode === ErrorCode.NONE

/** Serves one round of acquisitions. It names partitions by their index among the fetch's parts. */
export class RetryTurn {
  readonly #allotted: Map<number, number> | undefined
  /** What is left for retries of which the session does not know yet. */
  #spare: number

  constructor (parts: readonly Part[], retriesMax: number) {
    this.#spare = Math.max(0, retriesMax)
    if (this.#spare === 0 || !parts.some(hasRetries)) return
    this.#allotted = new Map()
    const waiting = parts.entries().filter(([, part]) => hasRetries(part)).toArray()
    for (const [i, { known }] of waiting.sort(([, a], [, b]) => a.known.retryTicket - b.known.retryTicket)) {
      const count = Math.min(this.#spare, known.retryCount)
      this.#allotted.set(i, count)
      known.expected = Math.max(known.expected, count)
      if ((this.#spare -= count) === 0) break
    }
  }

  /** Puts the partitions whose turn it is first, but only every other time, or the rest might never be asked. */
  reorder (candidates: number[], session: ShareSession): number[] {
    if (this.#allotted === undefined) return candidates
    session.retriesLed = !session.retriesLed
    return session.retriesLed ? [...new Set([...this.#allotted.keys(), ...candidates])] : candidates
  }

  /** Returns how many of a partition's records may be retries. */
  take (i: number, recordsMax: number): number {
    const allotted = this.#allotted?.get(i) ?? 0
    const extra = Math.min(this.#spare, Math.max(0, recordsMax - allotted))
    this.#spare -= extra
    return allotted + extra
  }
}

/** Notes how many retries an acquisition has left at a partition. */
export function noteRetries (
  session: ShareSession,
  partition: SessionPartition,
  count: number,
  hadTurn: boolean
): void {
  if (count > 0 && (hadTurn || partition.retryCount === 0)) partition.retryTicket = ++session.retryTickets
  partition.retryCount = count
}
