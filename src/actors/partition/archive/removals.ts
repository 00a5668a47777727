/** Lets a partition's leader remove the objects that lie below its start. */
import type { RunArchiveJob } from '../../../archive/requests.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { JobSlot } from './job-slot.ts'
import type { ArchiveParts } from './parts.ts'

export class Removals extends JobSlot<'remove'> {
  readonly #parts: ArchiveParts
  /** Each generation gets a new object, so that a job of the previous one changes nothing. */
  #progress = { folder: '', removedEnd: 0 }

  constructor (parts: ArchiveParts, run: RunArchiveJob) {
    super('remove', run)
    this.#parts = parts
  }

  /** The start may have passed some or all of an upload meanwhile, after the last removal. */
  uploaded (start: number): void {
    if (start < this.#progress.removedEnd) this.#progress.removedEnd = 0
  }

  step (folder: string, out: Outbox): void {
    if (this.state !== 'free') return
    if (folder !== this.#progress.folder) this.#progress = { folder, removedEnd: 0 }
    const { replica, state, deletions } = this.#parts
    const progress = this.#progress
    // A single broker's archive may be what fills its disk, so it removes the objects before it can store the entry.
    const end = Math.max(state.starts.committed, replica.isAlone ? deletions.freedEnd : 0)
    if (!replica.readable || end <= progress.removedEnd) return this.rest()
    this.#parts.offsets.removedEnd = end
    this.start({ folder, end }, out, ({ isComplete }) => {
      if (isComplete) progress.removedEnd = end
    })
  }
}
