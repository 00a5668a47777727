/** Reads the list of finished messages in a committed offset's metadata; see client/consumer/finished-offsets.ts. */

/** A range of offsets from `start` up to, but not including, `end`. */
export interface Range {
  readonly start: number
  end: number
}

interface Committed {
  readonly offset: number
  readonly metadata?: string | undefined
}

const listPattern = /(?:^| )ringmq-done=(\d{1,16}):([\d,]+)$/

export const finishedListOf = ({ metadata = '' }: Committed): string | undefined => listPattern.exec(metadata)?.[2]

/** Returns the offset that the log must have reached if the list is to be true, or undefined without a list. */
export const finishedEndOf = (committed: Committed): number | undefined => finishedRangesOf(committed).at(-1)?.end

export function finishedRangesOf ({ offset, metadata = '' }: Committed): Range[] {
  const [, base, text] = listPattern.exec(metadata) ?? []
  // If a tool has since moved the committed offset, the list is ignored, so that its messages are read again.
  if (Number(base) !== offset) return []
  const lengths = text!.split(',').map(Number)
  const ranges: Range[] = []
  for (let i = 0, at = offset; i + 1 < lengths.length; i += 2) {
    const start = at + lengths[i]!
    at = start + lengths[i + 1]!
    ranges.push({ start, end: at })
  }
  return ranges
}
