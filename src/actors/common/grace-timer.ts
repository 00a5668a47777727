/** Measures for a leader or the controller how long a manifest has existed, and says when the next removal is due. */
import type { ArchiveResults, RemovalFacts } from '../../storage/tiering/requests.ts'

/**
 * A restart forgets the time since the last manifest. The pauses grow from the shortest, so that the grace ends even if
 * leaders change often.
 */
export const graceBackoff = { pauseMsMin: 60_000, pauseMsMax: 3 * 3_600_000 }

export class GraceTimer {
  #last: { readonly manifest: string | undefined, readonly at: number, readonly subject: string } | undefined
  #seenAt = 0
  #pauseMs = 0
  #dueAt = -Infinity

  /** @param subject  changes with whatever else calls for a removal, such as the grace */
  isDue (subject: string, now: number): boolean {
    return subject !== this.#last?.subject || now >= this.#dueAt
  }

  /** Call it when a removal is requested. */
  seen (now: number): RemovalFacts['seen'] {
    this.#seenAt = now
    return this.#last?.manifest === undefined ? undefined : { manifest: this.#last.manifest, ms: now - this.#last.at }
  }

  ended (subject: string, { isComplete, manifest, hasCounted, waitMs }: ArchiveResults['remove'], now: number): void {
    const { pauseMsMin, pauseMsMax } = graceBackoff
    // Without the time of the removals themselves, no grace would end while they follow each other without a pause.
    this.#last = { manifest, at: hasCounted === true ? this.#seenAt : now, subject }
    this.#pauseMs = waitMs === undefined ? 0 : Math.min(Math.max(pauseMsMin, 2 * this.#pauseMs), pauseMsMax)
    this.#dueAt = !isComplete ? now : waitMs === undefined ? Infinity : now + Math.min(waitMs, this.#pauseMs)
  }
}
