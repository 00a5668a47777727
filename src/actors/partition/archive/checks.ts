/** Decides how far the archive can take the place of a replica's files. */
import type { RunArchiveJob } from '../../../archive/requests.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { JobSlot } from './job-slot.ts'
import type { ArchiveParts } from './parts.ts'

export class Checks {
  readonly slot: JobSlot<'index'>
  /** How far this replica has read the indexes itself. */
  checkedEnd = 0
  readonly #parts: ArchiveParts
  #folder = ''

  constructor (parts: ArchiveParts, run: RunArchiveJob) {
    this.#parts = parts
    this.slot = new JobSlot('index', run)
  }

  /** Reads the index of each row whose files are still here. That fails if this broker has another store. */
  step (folder: string, out: Outbox): void {
    const { replica, state, removeFiles } = this.#parts
    if (folder !== this.#folder) [this.#folder, this.checkedEnd] = [folder, 0]
    if (this.slot.state !== 'free') return
    const rows = state.archive?.committed.rows ?? []
    const row = rows.find(({ end }) => end > this.checkedEnd && end > replica.log.visibleStart) ?? rows.at(-1)
    if (row === undefined || row.end <= this.checkedEnd) return this.slot.rest()
    this.slot.start({ folder, row }, out, (_, out, now) => {
      if (folder === this.#folder) this.checkedEnd = row.end
      removeFiles(out, now)
    })
  }
}
