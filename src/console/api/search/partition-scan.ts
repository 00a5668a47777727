/** Searches one partition step by step, forwards or backwards. */
import type { FetchedBatches } from '../../../client/reader/fetched-messages.ts'
import { sizeOf } from '../bytes.ts'
import { type Found, kept, type Matching, searchBatches } from './matches.ts'
import { Unjudged } from './unjudged.ts'

/** The state that is shared by the scans of all partitions in one search. */
export interface ScanContext extends Omit<Matching, 'onSkip'> {
  /** Has only the messages that the scans' positions have passed, so that no other page counts them again. */
  readonly unjudged: Unjudged
  readonly isBackwards: boolean
  /** Returns batches from `offset` on, or undefined if the partition cannot be read. */
  fetch(partition: number, offset: number, maxBytes: number): Promise<Uint8Array | undefined>
  /** Counts the decompressed bytes that were searched. */
  bytes: number
}

interface Match extends Found {
  /** What the position passes when this match is taken. */
  skipped?: Unjudged | undefined
}

const [fetchBytesMin, fetchBytesMax] = [16 * 1024, 2 ** 20]
/** Limits the decompressed bytes that one step searches, and the size of the matches it keeps (at least one). */
const stepBytes = 4 * 2 ** 20
const growth = 4

export class PartitionScan {
  readonly partition: number
  /** The matches that `take` has not returned yet, in reverse order so that it can pop the next one. */
  #matches: Match[] = []
  /** The offsets that have not been searched; the end is exclusive. */
  #start: number
  #end: number
  /** The time of the batch that was searched last. */
  #timestamp: number | undefined
  /** The fetch size grows during a search. It starts small because one page needs little from each partition. */
  #fetchBytes = fetchBytesMin
  #span = 16
  hasFailed = false
  readonly #context: ScanContext

  constructor (context: ScanContext, partition: number, start: number, end: number) {
    this.#context = context
    this.partition = partition
    // If `start` is beyond `end`, make the range empty. Keep the bound at which the scan begins, because the paging
    // cursor reports it as the place to resume.
    this.#start = context.isBackwards ? Math.min(start, end) : start
    this.#end = context.isBackwards ? end : Math.max(start, end)
  }

  /** The offset at which the next page must resume, so that it includes the matches found but not yet returned. */
  get position (): number {
    const next = this.#matches.at(-1)?.offset
    return this.#context.isBackwards ? (next === undefined ? this.#end : next + 1) : next ?? this.#start
  }

  get remaining (): number {
    return this.#context.isBackwards ? this.position - this.#start : this.#end - this.position
  }

  get hasMatch (): boolean {
    return this.#matches.length > 0
  }

  get heldBytes (): number {
    return this.#matches.reduce((sum, match) => sum + sizeOf(match), 0)
  }

  /** The key for merging the partitions' results by time: the search continues with the scan of the lowest rank. */
  get rank (): number {
    const timestamp = this.#matches.at(-1)?.timestamp ?? this.#timestamp
    return timestamp === undefined ? -Infinity : this.#context.isBackwards ? -timestamp : timestamp
  }

  take (): Found {
    const match = this.#matches.pop()!
    this.#context.unjudged.addAll(match.skipped)
    return match
  }

  /** Drops the matches that `take` has not returned. The next step finds them again. */
  rewind (): void {
    if (this.#context.isBackwards) this.#end = this.position
    else this.#start = this.position
    this.#matches = []
  }

  /** Searches some more offsets, and keeps at most `limit` matches. All earlier matches must have been taken. */
  async step (limit: number): Promise<void> {
    await (this.#context.isBackwards ? this.#stepBack(limit) : this.#stepOn(limit))
    this.#fetchBytes = Math.min(fetchBytesMax, this.#fetchBytes * growth)
  }

  async #stepOn (limit: number): Promise<void> {
    const matches: Match[] = []
    const onSkip: Matching['onSkip'] = (...skip) => {
      const unjudged = matches.length === 0 ? this.#context.unjudged : matches.at(-1)!.skipped ??= new Unjudged()
      unjudged.add(...skip)
    }
    let [heldBytes, searchedBytes] = [0, 0]
    for await (const batch of this.#batches(this.#start, this.#end, onSkip)) {
      let next = batch.nextOffset
      for await (const message of batch.matches) {
        if (matches.length === limit || heldBytes > stepBytes) {
          next = message.offset
          break
        }
        heldBytes += sizeOf(message)
        matches.push(kept(this.partition, message))
      }
      this.#start = next
      this.#timestamp = batch.timestamp
      searchedBytes += batch.bytes
      if (next < batch.nextOffset || matches.length === limit || searchedBytes > stepBytes) break
    }
    this.#context.bytes += searchedBytes
    this.#matches = matches.reverse()
  }

  /** Searches backwards. Logs can only be read forwards, so each step reads the range just before the previous one. */
  async #stepBack (limit: number): Promise<void> {
    const from = Math.max(this.#start, this.#end - this.#span)
    const matches: Match[] = []
    let skipped: Unjudged | undefined
    const onSkip: Matching['onSkip'] = (...skip) => (skipped ??= new Unjudged()).add(...skip)
    let [offset, first, heldBytes, searchedBytes] = [from, 0, 0, 0]
    let timestamp: number | undefined
    while (offset < this.#end) {
      for await (const batch of this.#batches(offset, this.#end, onSkip)) {
        for await (const message of batch.matches) {
          matches.push({ ...message, partition: this.partition, skipped })
          skipped = undefined
          heldBytes += sizeOf(message)
          while (matches.length - first > limit || (heldBytes > stepBytes && matches.length - first > 1)) {
            heldBytes -= sizeOf(matches[first]!)
            delete matches[first++]
          }
        }
        offset = batch.nextOffset
        timestamp ??= batch.timestamp
        searchedBytes += batch.bytes
        this.#context.bytes += batch.bytes
        // This range of offsets holds far more bytes than expected, so give up and retry with a smaller range.
        if (offset < this.#end && searchedBytes > 2 * stepBytes) {
          this.#span = Math.ceil((this.#end - offset) / growth)
          return
        }
      }
      if (this.hasFailed) return
      this.#fetchBytes = Math.min(fetchBytesMax, this.#fetchBytes * 2)
    }
    this.#context.unjudged.addAll(skipped)
    // The next step searches again what precedes the oldest match that is kept.
    if (first > 0) matches[first]!.skipped = undefined
    this.#matches = matches.slice(first).map(match => ({ ...kept(this.partition, match), skipped: match.skipped }))
    if (first === 0 && searchedBytes < stepBytes / 2) this.#span *= searchedBytes < stepBytes / 8 ? growth : 2
    this.#end = first > 0 ? this.#matches[0]!.offset : from
    this.#timestamp = first > 0 ? this.#matches[0]!.timestamp : timestamp
  }

  /** Yields the batches of one fetch, at least one unless the scan has failed. */
  async *#batches (offset: number, end: number, onSkip: Matching['onSkip']): ReturnType<typeof searchBatches> {
    const { partition } = this
    const bytes = await this.#context.fetch(partition, offset, this.#fetchBytes)
    if (bytes === undefined) this.hasFailed = true
    else {
      const fetched: FetchedBatches = { partition, offset, end, bytes }
      yield* searchBatches(fetched, { ...this.#context, onSkip })
    }
  }
}
