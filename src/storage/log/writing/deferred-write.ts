/**
 * Lets many journaled groups of a log share one write to its segment. The journal makes them durable, so they can wait
 * in the appender's blocks until the file is read, synced, checkpointed or extended, or one of the blocks is dropped.
 *
 * ```
 *  file     [ batches      | zeros                  ]
 *  blocks        [ written | deferred | unwritten ]
 *                          ^start     ^end
 * ```
 * A group is deferred only where the file has zeros, so that a full disk cannot refuse what has been acknowledged. If
 * the write fails nevertheless, that counts as a failed sync: the log reopens, and replays the journal.
 *
 * On btrfs and ZFS, replacing zeros needs new space, so only ext4, XFS and tmpfs have deferred groups.
 *
 * Small groups get their zeros by padding. For groups of more than 16 KiB that saves no CPU, so their space is reserved
 * with `fallocate`. Keeping writes deferred while a fetch's records cross threads gave no clear gain.
 */
import { assert } from '../../../base/assert.ts'
import type { LogFiles } from '../log-files.ts'
import type { Appender } from './appender.ts'

/** Writes to the newest segment on this thread, and returns the error, if any. */
type WriteNow = (parts: readonly Uint8Array[], position: number) => unknown

export class DeferredWrite {
  readonly #appender: Appender
  readonly #files: LogFiles
  readonly #writeNow: WriteNow
  #start = 0
  #end = 0
  #failure: unknown

  constructor (appender: Appender, files: LogFiles, writeNow: WriteNow) {
    this.#appender = appender
    this.#files = files
    this.#writeNow = writeNow
    files.deferred = this
    appender.beforeDrop = ({ segmentBase, endPosition }) => {
      if (segmentBase === files.writing.base && endPosition > this.#start) this.flush()
    }
  }

  get isWaiting (): boolean {
    return this.#start < this.#end
  }

  get hasFailed (): boolean {
    return this.#failure !== undefined
  }

  /** Defers the bytes of the newest segment from `start` to `end`. */
  add (start: number, end: number): void {
    if (this.#start === this.#end) this.#start = start
    else assert(start === this.#end, 'deferred groups follow each other')
    this.#end = end
  }

  /** Writes the deferred bytes. It never throws, because it may run while another log takes a block. */
  flush (): void {
    const start = this.#start
    if (start === this.#end) return
    this.#start = this.#end
    const files = this.#files
    const error = this.#writeNow(this.#appender.between(files.writing.base, start, this.#end), start)
    if (error === undefined) return
    this.#failure = error
    files.distrust(error)
    // This sync is bound to fail. That ends the journal, which tells the log.
    files.sync().catch(() => {})
  }

  /** @throws the disk's error if the file lacks batches, because a reader would take that for damage */
  flushForRead (): void {
    this.flush()
    if (this.#failure !== undefined) throw this.#failure
  }

  checkInvariants (): void {
    if (this.#start === this.#end) return
    const { dirtyMarker, writing, synced } = this.#files
    const parts = this.#appender.between(writing.base, this.#start, this.#end)
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    assert(bytes === this.#end - this.#start, 'the blocks hold every deferred byte')
    assert(
      dirtyMarker !== undefined && this.#end <= writing.preallocatedEnd,
      'deferred bytes are journaled and have space'
    )
    assert(synced.segmentBase < writing.base || synced.segmentSize <= this.#start, 'no deferred byte counts as synced')
  }
}
