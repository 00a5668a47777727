/**
 * Notices that this broker's copy of the metadata has stopped following the cluster's: the broker reaches no active
 * controller, or has records that it cannot apply because its disk does not store them. Only a lag that lasts from one
 * check to the next counts, so an ordinary election or commit does not.
 */
import type { ControllerOptions } from '../options.ts'

type Sources = Pick<ControllerOptions, 'replica' | 'entries'>

export class MetadataLag {
  readonly #sources: Sources
  /** The end of the log at the previous check. */
  #endBefore = 0
  #wasInTouch = true
  #isBehind = false

  constructor (sources: Sources) {
    this.#sources = sources
  }

  get isBehind (): boolean {
    return this.#isBehind
  }

  /** Call it with every beat. Returns whether {@link isBehind} has changed. */
  check (isControllerLost: boolean): boolean {
    const { replica, entries } = this.#sources
    const wasBehind = this.#isBehind
    const isInTouch = replica.leader !== 0 && replica.established && !isControllerLost
    this.#isBehind = isInTouch
      ? replica.role !== 'leader' && entries.appliedEnd < Math.min(this.#endBefore, replica.log.logEndOffset)
      : wasBehind || !this.#wasInTouch
    this.#wasInTouch = isInTouch
    this.#endBefore = replica.log.logEndOffset
    return this.#isBehind !== wasBehind
  }
}
