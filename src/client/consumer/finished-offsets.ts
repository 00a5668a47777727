/**
 * Messages that are finished although an earlier one of their partition is not. A committed offset cannot express that,
 * so its metadata lists them, and the next owner of the partition skips them.
 *
 * ```
 *  offset   17 waits   18 done   19 done   20 waits   21 done
 *  commit   17, with "ringmq-done=17:1,2,1,1": from 17 on, 1 is open, 2 are done, 1 is open, 1 is done
 * ```
 *
 * A list that is lost, cut short or ignored, as by other clients, only makes messages come again.
 */
import type { AssignedPartition } from './assignment.ts'
import type { NextOffset } from './consumed-message.ts'

/** `end` is exclusive. */
interface Range {
  readonly start: number
  end: number
}

/** Brokers take 4,096 bytes of metadata, and a retrying consumer puts its mark in front. */
const listBytesMax = 4000
const listPattern = /(?:^| )ringmq-done=(\d{1,16}):([\d,]+)$/

export const partitionName = ({ topic, partition }: AssignedPartition): string => `${topic}/${partition}`

export class FinishedOffsets {
  /** By partition, in any order. */
  readonly #ranges = new Map<string, Range[]>()

  constructor (committed: Iterable<NextOffset> = []) {
    for (const next of committed) {
      const [, base, lengths] = listPattern.exec(next.metadata ?? '') ?? []
      // A tool that moves the offset and keeps the metadata wants the messages to be read.
      if (Number(base) === next.offset) this.#ranges.set(partitionName(next), rangesOf(next.offset, lengths!))
    }
  }

  get isEmpty (): boolean {
    return this.#ranges.size === 0
  }

  has (message: NextOffset): boolean {
    const { offset } = message
    return this.#ranges.get(partitionName(message))?.some(({ start, end }) => start <= offset && offset < end) === true
  }

  add (message: NextOffset): void {
    const name = partitionName(message)
    const ranges = this.#ranges.get(name) ?? []
    ranges.push({ start: message.offset, end: message.offset + 1 })
    this.#ranges.set(name, ranges)
  }

  /** Forgets all, so that these messages come again. */
  clear (): void {
    this.#ranges.clear()
  }

  /** Returns the offset with the list of what is finished behind it, and forgets what lies before it. */
  listedIn (next: NextOffset): NextOffset {
    const name = partitionName(next)
    const ranges = merged(this.#ranges.get(name) ?? [], next.offset)
    if (ranges.length === 0) {
      this.#ranges.delete(name)
      return next
    }
    this.#ranges.set(name, ranges)
    let lengths = ''
    let at = next.offset
    for (const { start, end } of ranges) {
      if (lengths.length > listBytesMax) break
      lengths += `,${start - at},${end - start}`
      at = end
    }
    return { ...next, metadata: `${next.metadata ?? ''} ringmq-done=${next.offset}:${lengths.slice(1)}`.trimStart() }
  }
}

function rangesOf (base: number, text: string): Range[] {
  const lengths = text.split(',').map(Number)
  const ranges: Range[] = []
  for (let i = 0, at = base; i + 1 < lengths.length; i += 2) {
    const start = at + lengths[i]!
    at = start + lengths[i + 1]!
    ranges.push({ start, end: at })
  }
  return ranges
}

/** Returns the parts from `from` on, in order and apart from each other. */
function merged (ranges: readonly Range[], from: number): Range[] {
  const apart: Range[] = []
  for (const { start, end } of ranges.filter(({ end }) => end > from).sort((a, b) => a.start - b.start)) {
    const before = apart.at(-1)
    if (before !== undefined && start <= before.end) before.end = Math.max(before.end, end)
    else apart.push({ start: Math.max(start, from), end })
  }
  return apart
}
