/** Keeps the names and settings of tiered topics in the archive's store, for the day when only that is left. */
import { graceLevel } from '../../../protocol/domain/versions.ts'
import { isTiered } from '../../../config/tiering.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { TopicNote } from '../../../protocol/domain/archive.ts'
import type { ClearingStep } from '../messages.ts'
import { archiveFolderOf, type MetadataState } from '../metadata/state.ts'
import type { ControllerOptions } from '../options.ts'

interface NotingParts extends Pick<ControllerOptions, 'archive'> {
  readonly term: number
  readonly committed: MetadataState
}

export class TopicNoting {
  /** By folder. A note stays here if its topic is deleted, because the clearing must then write it. */
  readonly unnoted = new Map<string, TopicNote>()
  readonly #parts: NotingParts
  #tiered = new Map<string, TopicNote>()
  #inFlight: readonly [folder: string, topic: TopicNote] | undefined

  constructor (parts: NotingParts) {
    this.#parts = parts
  }

  /** Looks for new and changed topics, and repeats what has failed. */
  check (out: Outbox): void {
    const { topics, endedArchives } = this.#parts.committed
    const before = this.#tiered
    this.#tiered = new Map()
    for (const topic of topics.values()) {
      if (!isTiered(topic.config)) continue
      const folder = archiveFolderOf(topic)
      const note = { topic: topic.name, partitions: topic.partitions.length, config: topic.config }
      const { topic: name, partitions, config } = before.get(folder) ?? {}
      if (name !== note.topic || partitions !== note.partitions || config !== note.config) {
        this.unnoted.set(folder, note)
      }
      this.#tiered.set(folder, note)
    }
    for (const folder of this.unnoted.keys()) {
      if (!this.#tiered.has(folder) && endedArchives.get(folder) !== null) this.unnoted.delete(folder)
    }
    this.#next(out)
  }

  ended (isNoted: boolean, out: Outbox): void {
    const [folder, topic] = this.#inFlight!
    const latest = this.unnoted.get(folder)
    this.#inFlight = undefined
    // A note that has failed goes to the end, so it cannot block the others.
    if (this.unnoted.delete(folder) && (!isNoted || latest !== topic)) this.unnoted.set(folder, latest!)
    if (isNoted) this.#next(out)
  }

  #next (out: Outbox): void {
    const { archive, committed, term } = this.#parts
    if (this.#inFlight !== undefined || committed.featureLevel < graceLevel) return
    this.#inFlight = this.unnoted.entries().find(([folder]) => !committed.endedArchives.has(folder))
    if (this.#inFlight === undefined) return
    const [folder, topic] = this.#inFlight
    out.effect({
      run: post => {
        archive!.run('note', { folder, topic }).then(({ failure }) => {
          post<ClearingStep>({ kind: 'clearing-step', term, event: failure === undefined ? 'noted' : 'not-noted' })
        })
      }
    })
  }
}
