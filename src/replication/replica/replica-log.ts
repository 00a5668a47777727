/** A partition's log as Raft sees it. */
import type { Offset, Term } from '../../base/ids.ts'
import type { Log } from '../../storage/log/log.ts'
import type { Entries, RaftLog } from '../raft/io.ts'

export class ReplicaLog implements RaftLog {
  readonly #log: Log
  readonly #holdsMessages: boolean

  /** @param holdsMessages  false for the log of a state machine, which frees its space through its own snapshots */
  constructor (log: Log, holdsMessages: boolean) {
    this.#log = log
    this.#holdsMessages = holdsMessages
  }

  /**
   * The first offset in the log's files. It is always a batch boundary, unlike the log start offset that clients see.
   */
  get startOffset (): Offset {
    return this.#log.firstOffset
  }
  get endOffset (): Offset {
    return this.#log.logEndOffset
  }
  get durableEnd (): Offset {
    return this.#log.durableEndOffset
  }
  get lastTerm (): Term {
    return this.#log.lastTerm
  }
  get writable (): boolean {
    return this.#log.rejection === undefined
  }
  get full (): boolean {
    return this.#log.rejection === 'full'
  }
  get canShrink (): boolean {
    return this.#holdsMessages && this.#log.canShrink
  }

  canReset (snapshotBytes: number): boolean {
    return this.#log.canRestart(snapshotBytes)
  }

  termAt (offset: Offset): Term | undefined {
    return this.#log.termAt(offset)
  }

  epochEnd (term: Term): { readonly term: Term, readonly endOffset: Offset } | undefined {
    return this.#log.epochEndOffset(term)
  }

  entries (offset: Offset, endOffset: Offset, bytesMax: number): Entries | undefined {
    // The array cannot be reused, because earlier messages that refer to it may not have been sent yet.
    const pieces: Uint8Array[] = []
    const found = this.#log.gather(offset, endOffset, bytesMax, pieces)
    return found === undefined ? undefined : { pieces, bytes: found.bytes, endOffset: found.endOffset }
  }
}
