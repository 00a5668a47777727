/**
 * Remembers how many partitions a topic had when a group began to read it with `start: 'latest'`. Partitions added
 * later hold only new messages, so they are read from the beginning. A new group member could not tell which partitions
 * were added, so each commit stores the original count in its metadata: `ringmq-partitions=3`.
 */
import type { NextOffset } from './consumed-message.ts'

const countPattern = /(?:^| )ringmq-partitions=(\d{1,9})(?: |$)/

/** Returns the partition count in a committed offset's metadata, or Infinity if the metadata has none. */
export const firstCountIn = ({ metadata }: { readonly metadata?: string | null | undefined }): number =>
  Number(countPattern.exec(metadata ?? '')?.[1] ?? Infinity)

export function withFirstCounts (offsets: readonly NextOffset[], counts?: ReadonlyMap<string, number>): NextOffset[] {
  return offsets.map(next => {
    const count = counts?.get(next.topic)
    if (count === undefined) return next
    // Insert the count between the metadata's other fields. The one that detects crashes (see `start-marks.ts`) must
    // stay first, and `ringmq-done=` must stay last.
    const metadata = (next.metadata ?? '').replace(/ ?(?=ringmq-done=)|$/, ` ringmq-partitions=${count} `).trim()
    return { ...next, metadata }
  })
}
