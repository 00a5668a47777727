/**
 * Manages the log start offset, which never decreases. A new start is made durable before clients see it, and only then
 * are the files below it deleted. Failed steps are retried during the log's maintenance.
 */
import type { EffectSink } from '../../base/effect.ts'
import type { Offset } from '../../base/ids.ts'
import type { LogFiles } from './log-files.ts'
import type { LogJobs } from './log-jobs.ts'
import type { Segment } from './segments/segment.ts'

export class LogStart {
  readonly #files: LogFiles
  readonly #jobs: LogJobs
  /** Segments that are no longer part of the log but whose files still exist. */
  readonly #obsolete: Segment[] = []
  /** The durable log start offset, which is the one that clients see. */
  offset: Offset

  constructor (files: LogFiles, jobs: LogJobs, offset: Offset) {
    this.#files = files
    this.#jobs = jobs
    this.offset = offset
    // The previous process may have stopped before it deleted the segments below the log start.
    this.#obsolete.push(...files.closed.takeBelow(offset))
  }

  /** Whether {@link retry} still has to save a new start offset or delete old segments. */
  get needsRetry (): boolean {
    return this.#files.startOffset > this.offset || this.#obsolete.length > 0
  }

  /** Requests a new log start offset, and saves it if `canSave` says that a checkpoint may be written now. */
  move (offset: Offset, canSave: boolean, out: EffectSink): void {
    if (offset > this.#files.startOffset) this.#files.startOffset = offset
    if (canSave && !this.#jobs.has('move-start')) this.#jobs.start('move-start', out, () => this.#files.saveStart())
  }

  /**
   * Adopts a log start `offset` that was just saved to disk. It may not have advanced, because a requested start cannot
   * be saved until the log is written that far. In that case a later {@link retry} saves it.
   */
  moved (offset: Offset, canSave: boolean, out: EffectSink): void {
    const isFurther = offset > this.offset
    if (isFurther) this.offset = offset
    if (isFurther) this.retry(canSave, out)
    else this.release(out)
  }

  /** Removes the segments below the start that the log's owner no longer needs. */
  release (out: EffectSink): void {
    this.#obsolete.push(...this.#files.closed.takeBelow(this.offset))
    this.#remove(out)
  }

  /** Saves the requested log start offset if it is not durable yet, and removes unneeded segments below the start. */
  retry (canSave: boolean, out: EffectSink): void {
    if (this.#files.startOffset > this.offset) this.move(this.#files.startOffset, canSave, out)
    this.release(out)
  }

  #remove (out: EffectSink): void {
    if (this.#obsolete.length === 0 || this.#jobs.has('remove')) return
    const obsolete = this.#obsolete.splice(0)
    const end = this.#files.segments[0]!.base
    this.#jobs.start('remove', out, () => this.#files.remove(obsolete, end), obsolete)
  }

  notRemoved (segments: readonly Segment[]): void {
    this.#obsolete.unshift(...segments)
  }
}
