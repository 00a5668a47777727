/**
 * Removes the archived objects of topics that were deleted or are no longer tiered. Each folder is cleared at once, and
 * again a day later, because a leader that had not yet learnt of the change may have finished an upload. The metadata
 * records the progress, so the next active controller continues the work.
 */
import type { Decided } from '../../../replica/state-machine.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { ClearingStep } from '../messages.ts'
import type { ArchiveCleared } from '../metadata/record.ts'
import type { MetadataState } from '../metadata/state.ts'
import type { ControllerOptions } from '../options.ts'

export const clearingLimits = {
  secondAfterMs: 86_400_000,
  /** The pause after a failure, and between two looks for folders that are due. */
  retryMs: 30_000,
  /** With this many folders, no further topic becomes tiered. Above half of it, second clearings do not wait. */
  foldersMax: 10_000
}

export interface ClearingParts extends Pick<ControllerOptions, 'archive' | 'clock'> {
  readonly term: number
  /** An uncommitted deletion may still be lost, so only this state says what can be removed. */
  readonly committed: MetadataState
  readonly commit: (record: ArchiveCleared, decided: Decided, out: Outbox) => void
}

export class ArchiveClearing {
  readonly #parts: ClearingParts
  /** The rest of the current pass. A folder that has failed waits for the next one, so it cannot block the others. */
  #queue: string[] = []
  /** The folder whose removal or record is in flight. */
  #folder: string | undefined
  #hasTimer = false

  constructor (parts: ClearingParts) {
    this.#parts = parts
  }

  /** Starts on the next folder that is due. */
  check (out: Outbox): void {
    const { archive, committed, term } = this.#parts
    if (committed.endedArchives.size === 0 || archive === undefined || archive.lacks !== undefined) return
    if (!this.#hasTimer) {
      this.#hasTimer = true
      out.timer<ClearingStep>(clearingLimits.retryMs, { kind: 'clearing-step', term, event: 'timer' })
    }
    if (this.#folder !== undefined) return
    if (this.#queue.length === 0) this.#queue = this.#due()
    const folder = this.#folder = this.#queue.shift()
    if (folder === undefined) return
    out.effect({
      run: post => {
        archive.run('remove', { folder }).then(({ result }) => {
          const event = result === undefined ? 'failed' : result.isComplete ? 'cleared' : 'unfinished'
          post<ClearingStep>({ kind: 'clearing-step', term, event })
        })
      }
    })
  }

  receive ({ term, event }: ClearingStep, out: Outbox): void {
    if (term !== this.#parts.term) return
    if (event === 'timer') {
      this.#hasTimer = false
      return this.check(out)
    }
    if (event !== 'cleared') return this.#finish(event === 'unfinished', out)
    const { clock, committed, commit } = this.#parts
    const folder = this.#folder!
    const isFirst = committed.endedArchives.get(folder) === null
    commit({ kind: 'archive-cleared', folder, ...isFirst && { firstMs: clock.read().wallMs } }, this.#finish, out)
  }

  readonly #finish: Decided = (hasProgressed, out) => {
    this.#folder = undefined
    if (hasProgressed) this.check(out)
  }

  #due (): string[] {
    const { clock, committed: { endedArchives } } = this.#parts
    const { wallMs } = clock.read()
    const waitMs = endedArchives.size > clearingLimits.foldersMax / 2 ? 0 : clearingLimits.secondAfterMs
    // A date far in the future comes from a wrong clock, and must not keep the folder listed.
    return [...endedArchives].filter(([, firstMs]) => firstMs === null || Math.abs(wallMs - firstMs) >= waitMs)
      .map(([folder]) => folder)
  }
}
