/** Runs all requests of one broker to the archive. It uses only its ports, so the simulator runs it too. */
import { look } from './comparison.ts'
import { FolderNote } from './folder-note.ts'
import { GuardedStore, type GuardedStoreOptions } from './guarded-store.ts'
import { readIndex } from './indexes.ts'
import { ArchiveError, archiveLimits, failureOf, type JobPorts } from './job-ports.ts'
import { Markers } from './markers.ts'
import { note } from './notes.ts'
import { remove } from './removal.ts'
import { check } from './repair.ts'
import type { ArchiveJob, ArchiveOutcome, ArchiveRequests, ArchiveResults, Sharers } from './requests.ts'
import { Slots } from './slots.ts'
import { thaw } from './thaw.ts'
import { UploadWindow } from './upload-window.ts'
import { upload } from './upload.ts'

/** Tests lower these. */
export const serviceLimits = {
  /** Each kind of job has its own slots. Together with the {@link UploadWindow}, they bound the memory too. */
  slots: { upload: 3, thaw: 4, index: 16, remove: 2, note: 4, look: 4, check: 2, announce: 1 } satisfies Record<
    ArchiveJob,
    number
  >,
  /**
   * The longest wait for a slot while no job of that kind succeeds. A queue that moves keeps its order, or some
   * partitions would never get their turn. Each partition has only a few jobs at a time, which bounds the queues.
   */
  waitMs: 300_000
}

export interface ArchiveCall<Job extends ArchiveJob = ArchiveJob> {
  readonly job: Job
  readonly request: ArchiveRequests[Job]
  /** Undefined if the store need not have markers, because this broker has seen no tiered topic. */
  readonly sharers: Sharers | undefined
}

/** The service, or the way to the thread on which it runs. */
export interface ArchiveHelper {
  /** Rejects only if that thread fails. */
  run<Job extends ArchiveJob>(call: ArchiveCall<Job>): Promise<ArchiveOutcome<Job>>
  close(): Promise<void>
}

export interface ArchiveServiceOptions extends GuardedStoreOptions, Omit<JobPorts, 'store'> {
  /** The path of the {@link FolderNote}, if `archive.store` names a folder. */
  readonly notePath?: string | undefined
}

type Jobs = { [Job in ArchiveJob]: (ports: JobPorts, request: ArchiveRequests[Job]) => Promise<ArchiveResults[Job]> }
const jobs: Jobs = { upload, thaw, index: readIndex, look, check, remove, note, announce: async () => null }

/** A small download takes only a part of a slot, so that more of them overlap within the same memory. */
function shareOf (job: ArchiveJob, request: unknown): number {
  if (job !== 'thaw') return 1
  return Math.min(1, Math.ceil(4 * (request as ArchiveRequests['thaw']).chunk.bytes / archiveLimits.chunkBytes) / 4)
}

export class ArchiveService implements ArchiveHelper {
  readonly #ports: ArchiveServiceOptions & { readonly store: GuardedStore }
  readonly #isFolder: boolean
  readonly #markers: Markers
  readonly #slots = new Map(Object.entries(serviceLimits.slots).map(([job, count]) => [job, new Slots(count)]))
  readonly #successes = new Map<ArchiveJob, number>()

  constructor (options: ArchiveServiceOptions) {
    const store = new GuardedStore(options)
    this.#ports = { ...options, store, window: new UploadWindow(options.clock) }
    this.#isFolder = options.folderRequestsMax !== undefined
    this.#markers = new Markers(
      store,
      this.#isFolder,
      delayMs => new Promise(resolve => options.later(delayMs, resolve)),
      options.notePath === undefined ? undefined : new FolderNote(options.disk, options.notePath)
    )
  }

  async run<Job extends ArchiveJob> ({ job, request, sharers }: ArchiveCall<Job>): Promise<ArchiveOutcome<Job>> {
    try {
      const needsCheck = sharers !== undefined && ['upload', 'check', 'note', 'remove'].includes(job)
      if (needsCheck) await this.#markers.check(sharers)
      const result = await this.#inSlot(job, shareOf(job, request), async () => {
        if (needsCheck && this.#isFolder) await this.#markers.checkAgain(sharers)
        const upload = needsCheck && job === 'upload' ? request as ArchiveRequests['upload'] : undefined
        if (upload?.latest !== undefined) await this.#markers.checkLatest(sharers!, upload.folder, upload.latest)
        const checkLatest = sharers && this.#markers.checkLatest.bind(this.#markers, sharers)
        return await jobs[job]({ ...this.#ports, checkLatest }, request)
      })
      if (job === 'index') {
        const { folder, row } = request as ArchiveRequests['index']
        this.#markers.witness = folder + row.index
      } else if (sharers !== undefined && job !== 'thaw') {
        // Uploads and removals succeed in a wrong store too, and a folder may have been unmounted meanwhile.
        await (this.#isFolder || job === 'announce' ? this.#markers.checkAgain(sharers) : this.#markers.check(sharers))
        if (job === 'announce') await this.#markers.checkWrites(sharers)
      }
      return { result }
    } catch (error) {
      const failure = failureOf(error)
      if (job === 'upload' && ['unavailable', 'unverified'].includes(failure.problem)) this.#markers.doubtsWrites = true
      if (failure.problem !== 'missing' || sharers === undefined) return { failure }
      // The object is not lost if this broker looks for it in the wrong store.
      return { failure: await this.#markers.checkAgain(sharers).then(() => failure, failureOf) }
    }
  }

  async close (): Promise<void> {
    this.#ports.store.close()
  }

  checkInvariants (): void {
    this.#ports.store.checkInvariants()
    for (const slots of this.#slots.values()) slots.checkInvariants()
  }

  async #inSlot<Result> (job: ArchiveJob, share: number, work: () => Promise<Result>): Promise<Result> {
    const { store, later } = this.#ports
    const { waitMs } = serviceLimits
    const slots = this.#slots.get(job)!
    const wait = new AbortController()
    const successes = (): number => this.#successes.get(job) ?? 0
    const watch = (before: number): () => void =>
      later(waitMs, () => {
        const message = `${store.url} has been busy with earlier requests for ${waitMs} ms`
        if (successes() > before) cancel = watch(successes())
        else wait.abort(new ArchiveError('unavailable', message))
      })
    let cancel = watch(successes())
    await slots.acquire(wait.signal, share).finally(() => cancel())
    const result = await work().finally(() => slots.release(share))
    this.#successes.set(job, successes() + 1)
    return result
  }
}
