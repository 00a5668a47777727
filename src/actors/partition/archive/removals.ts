/** Lets a partition's leader remove the objects that its log has deleted. tiering/removal.ts has the rules. */
import { GraceTimer } from '../../common/grace-timer.ts'
import type { RemovalFacts, RunArchiveJob } from '../../../storage/tiering/requests.ts'
import { noGrace } from '../../../config/agreed-retention.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { type ArchiveDone, JobSlot, retryBackoff } from './job-slot.ts'
import type { ArchiveDependencies } from './dependencies.ts'

/** How long objects stay that are put back after their removal. */
export const removalTiming = { returnedMs: 86_400_000 } // shorter in simulations

interface Progress {
  readonly folder: string
  readonly term: number
  /** The log's end when this replica began to lead. No earlier leader has uploaded beyond it. */
  readonly firstEnd: number
  timer: GraceTimer
  /** The end of the latest removal, and the uploads that have ended below it. */
  end: number
  late: { readonly from: number } | undefined
  /** The store knew more than this log. That is ordinary for a deposed leader, so it waits for a round of ReadIndex. */
  doubt: { readonly round: number, readonly foreignEnd: number } | undefined
}

export class Removals extends JobSlot<'remove'> {
  /** How far this replica has tried to upload. */
  uploadEnd = 0
  readonly #dependencies: ArchiveDependencies
  readonly #run: RunArchiveJob
  /** Each generation and term gets a new object, so that a job of the previous one changes nothing. */
  #progress: Progress | undefined

  constructor (dependencies: ArchiveDependencies, run: RunArchiveJob) {
    super('remove', run)
    this.#dependencies = dependencies
    this.#run = run
  }

  /** A sole replica on a full disk serves without an entry in its term. */
  get #leads (): boolean {
    const { readable, established, isAlone, log } = this.#dependencies.replica
    return readable && (established || (isAlone && log.rejection === 'full'))
  }

  /** How far this log's objects can reach. Its present end would hide another log's once producers have passed them. */
  #ownEnd ({ firstEnd }: Progress): number {
    return Math.min(this.#dependencies.replica.log.logEndOffset, Math.max(firstEnd, this.uploadEnd))
  }

  /** Makes a removal due, so that it reports a suspension. */
  lookAgain (): void {
    if (this.#progress !== undefined) this.#progress.timer = new GraceTimer()
  }

  /** The start may have passed some or all of an upload meanwhile, after the last removal. */
  uploaded (start: number): void {
    const progress = this.#progress
    if (progress !== undefined && start < progress.end) progress.late = { from: progress.late?.from ?? start }
  }

  /** Tells the controller through the store where the log ended, because that clears the folder. */
  generationEnded (out: Outbox): void {
    const { readable, log: { logEndOffset } } = this.#dependencies.replica
    const folder = this.#progress?.folder
    this.#progress = undefined
    if (folder === undefined || !readable) return
    out.effect({ run: () => this.#run('note', { folder, logEnd: logEndOffset }) })
  }

  step (folder: string, out: Outbox, now: number): void {
    const { replica, deletions, limits, wallMs } = this.#dependencies
    if (this.state !== 'free') return
    if (!this.#leads) return this.rest()
    const { term } = replica
    if (folder !== this.#progress?.folder || term !== this.#progress.term) {
      const firstEnd = replica.log.logEndOffset
      this.#progress = { folder, term, firstEnd, timer: new GraceTimer(), end: 0, late: undefined, doubt: undefined }
    }
    const progress = this.#progress
    const { timer, late, doubt } = progress
    const [ends, grace] = [deletions.durableEnds, limits().archive?.grace ?? noGrace]
    const end = Math.max(...Object.values(ends))
    const subject = JSON.stringify([ends, grace])
    if (late === undefined && !timer.isDue(subject, now)) return this.rest()
    if (doubt !== undefined && !replica.isAlone && replica.confirmedRound < doubt.round) return
    const log = { end: this.#ownEnd(progress), foreignEnd: doubt?.foreignEnd, lateFrom: late?.from }
    const facts: RemovalFacts = { ends, grace, ...removalTiming, wallMs: wallMs(now), seen: timer.seen(now), log }
    progress.end = end
    progress.doubt = undefined
    this.start({ folder, end, facts }, out, (result, out, now) => {
      if (result.doubtedEnd !== undefined) return this.#doubt(progress, result.doubtedEnd, out)
      timer.ended(subject, result, now)
      if (result.isComplete && progress.late === late) progress.late = undefined
    })
  }

  #doubt (progress: Progress, storeEnd: number, out: Outbox): void {
    const { replica } = this.#dependencies
    if (!this.#leads || replica.term !== progress.term) return
    const foreignEnd = storeEnd > this.#ownEnd(progress) ? storeEnd : 0
    progress.doubt = { foreignEnd, round: replica.isAlone ? 0 : replica.readIndex(out) }
    out.timer<ArchiveDone>(retryBackoff.pauseMsMin, { kind: 'archive-done', resume: () => {} })
  }
}
