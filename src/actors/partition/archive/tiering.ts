/** Connects a partition to the code of tiered storage, which is loaded only when its topic needs it. */
import type { Message } from '../../../base/effect.ts'
import type { LocalRetention } from '../../../storage/log/segments/retention.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { ArchiveDownloaded } from '../reading/fetches.ts'
import type { ArchiveSearched } from '../reading/reads.ts'
import type { Archiver } from './archiver.ts'
import type { ArchiveDone } from './job-slot.ts'
import type { ColdReads } from './cold-reads.ts'
import type { ArchiveDependencies } from './dependencies.ts'

export interface LoadedArchive {
  readonly archiver: Archiver
  readonly cold: ColdReads
}

/** Returns undefined if the code cannot be loaded now. */
export type LoadArchive = (dependencies: ArchiveDependencies) => Promise<LoadedArchive | undefined>

interface ArchiveLoaded extends Message {
  readonly kind: 'archive-loaded'
  readonly loaded: LoadedArchive | undefined
}
export type TieringMessage = ArchiveLoaded | ArchiveDone | ArchiveDownloaded | ArchiveSearched

const keepAll: LocalRetention = { retentionMs: -1, retentionBytes: -1, end: 0 }

export class Tiering {
  archiver: Archiver | undefined
  readonly #dependencies: ArchiveDependencies
  readonly #load: LoadArchive | undefined
  #isLoading = false

  constructor (dependencies: ArchiveDependencies, load: LoadArchive | undefined) {
    this.#dependencies = dependencies
    this.#load = load
  }

  /** Returns what takes the place of the topic's retention for the local files, while the archive has extents. */
  localRetention (now: number): LocalRetention | undefined {
    if (this.#dependencies.state.archive?.hasExtents !== true) return undefined
    return this.archiver === undefined ? keepAll : this.archiver.localRetention(now)
  }

  /** Starts the work that is due. Call it at the start, after a change of settings, and with each maintenance. */
  step (out: Outbox, now: number): void {
    this.#commit()
    if (this.archiver !== undefined) return this.archiver.step(out, now)
    const { limits, state } = this.#dependencies
    const load = this.#load
    if (this.#isLoading || load === undefined || !(limits().archive?.isEnabled || state.archive?.hasExtents)) return
    this.#isLoading = true
    out.effect({
      run: post => load(this.#dependencies).then(loaded => post<ArchiveLoaded>({ kind: 'archive-loaded', loaded }))
    })
  }

  /** Call it after the committed start has been updated. */
  advanced (out: Outbox, now: number): void {
    if (this.#commit() || this.archiver?.isOutdated === true) this.step(out, now)
  }

  /** Returns whether the committed extents have changed. An entry counts only once this replica has synced it too. */
  #commit (): boolean {
    const { state: { archive, starts }, offsets, limits } = this.#dependencies
    const before = archive?.committed
    archive?.commit(offsets.readableEnd, starts.committed, limits().archive?.generation ?? 0)
    return archive?.committed !== before
  }

  receive (message: ArchiveLoaded | ArchiveDone, out: Outbox, now: number): void {
    if (message.kind !== 'archive-loaded') return this.archiver?.receive(message, out, now)
    this.#isLoading = false
    this.archiver = message.loaded?.archiver
    this.archiver?.step(out, now)
  }
}
