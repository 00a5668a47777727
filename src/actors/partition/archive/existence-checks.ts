/** Lets local retention delete a file only just after this replica has found the file's objects in the store. */
import type { RunArchiveJob } from '../../../storage/tiering/requests.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { checkLimits, type Checks } from './checks.ts'
import { JobSlot, retryBackoff } from './job-slot.ts'
import type { ArchiveDependencies } from './dependencies.ts'

/** The result of an existence check counts for this long, in which the replica confirms its settings. */
const freshMs = 10_000

export class ExistenceChecks extends JobSlot<'existence'> {
  /** Reads the index of the newest extent, so that a wrong store shows long before any file is due. */
  readonly newest: JobSlot<'index'>
  readonly #dependencies: ArchiveDependencies
  readonly #checks: Checks
  readonly #wake: () => void
  #folder = ''
  #readIndex = ''
  #wantedEnd = 0
  /** The times of the last two losses. A store that loses each repair at once must not cause a busy loop. */
  #lostAt: readonly [number, number] = [-Infinity, -Infinity]
  #found = { folder: '', end: 0, until: 0 }

  constructor (dependencies: ArchiveDependencies, run: RunArchiveJob, checks: Checks, wake: () => void) {
    super('existence', run)
    this.newest = new JobSlot('index', checks.watchReads(run))
    this.#dependencies = dependencies
    this.#checks = checks
    this.#wake = wake
  }

  /** No message below this offset is both on the disk and still wanted. */
  get #start (): number {
    const { replica: { log }, state } = this.#dependencies
    return Math.max(log.visibleStart, state.starts.committed)
  }

  /** Returns how far the files below `end` may go now, and asks for an existence check of the others. */
  permit (end: number, now: number): number {
    const { replica: { log }, state } = this.#dependencies
    const [start, found] = [this.#start, this.#found]
    const intactEnd = this.#checks.intactEnd(start)
    const foundEnd = found.folder === this.#folder && now < found.until ? Math.min(found.end, intactEnd) : 0
    const permitted = Math.max(log.wantedStartOffset, log.skipHidden(Math.max(start, foundEnd)))
    const wantedEnd = log.segments.findLast(({ base }) => base <= Math.min(end, log.skipHidden(intactEnd)))?.base ?? 0
    if (wantedEnd > permitted && start < (state.archive?.committed.end ?? 0)) {
      this.#wantedEnd = wantedEnd
      if (this.state === 'free') this.#wake()
    }
    return permitted
  }

  step (folder: string, out: Outbox, now: number): void {
    this.#folder = folder
    if (this.newest.state === 'free') this.#readNewest(folder, out)
    if (this.state === 'free' && now >= this.#lostAt[0] + retryBackoff.pauseMsMax) this.#checkExistence(folder, out)
  }

  #readNewest (folder: string, out: Outbox): void {
    const extent = this.#dependencies.state.archive?.committed.rows.at(-1)
    if (extent === undefined || extent.index === this.#readIndex) return this.newest.rest()
    this.newest.start({ folder, row: extent }, out, (_, out, now) => {
      this.#readIndex = extent.index
      this.#dependencies.removeFiles(out, now)
    })
  }

  #checkExistence (folder: string, out: Outbox): void {
    const { state, removeFiles } = this.#dependencies
    const start = this.#start
    const all = this.#wantedEnd > start ? state.archive?.known.rows ?? [] : []
    const due = all.filter(extent => extent.end > start && extent.start < this.#wantedEnd)
    if (due.length === 0) return this.rest()
    // A file may have any number of extents, and an existence check must cover at least one file.
    const limit = due[checkLimits.extents]?.start ?? Infinity
    const fileEnd = this.#dependencies.replica.log.segments.find(({ base }) => base >= limit)?.base ?? Infinity
    const end = Math.min(this.#wantedEnd, fileEnd, due.at(-1)!.end)
    const extents = due.filter(extent => extent.start < end)
    this.start(
      { folder, rows: extents, start, end, localStart: start, depth: 'sizes', doubted: [] },
      out,
      (loss, out, now) => {
        this.#wantedEnd = 0
        this.#found = { folder, end: loss?.start ?? end, until: now + freshMs }
        if (loss !== null) {
          this.#lostAt = [this.#lostAt[1], now]
          this.#checks.note(loss.name, true)
          // The check has stopped here, and the later extents may have losses too.
          this.#checks.want(extents)
        }
        removeFiles(out, now)
      }
    )
  }
}
