/**
 * Finds the job queue and the coordinators that lead on this thread and serve nobody. Elections and starts do not
 * count, because they make progress or end much sooner.
 */
import type { Logger } from '../base/logging/logger.ts'
import type { Replica } from '../replica/replica.ts'

/** Checks come each second. They are counted, not timed, so that a process that was suspended reports nothing. */
export const stalledChecksMin = 15
/** A leader that starts to serve gets one more check for so much log: it may be loading millions of jobs. */
export const loadBytesPerCheck = 32 << 20

export interface Service {
  readonly replica: Pick<Replica, 'role'> & {
    readonly log: Pick<Replica['log'], 'logEndOffset' | 'bytes' | 'rejection'>
  }
  readonly topic: string
  readonly partition: number
  /** Whether it takes requests. */
  isServing(): boolean
  /** Exclusive: it has applied its log up to here. */
  appliedEnd(): number
}

export class StallWatch {
  readonly #logger: Logger
  /** `checks`: how many in a row have found it waiting at `appliedEnd`. */
  readonly #services = new Map<Service, { appliedEnd: number, checks: number, isStalled: boolean }>()

  constructor (logger: Logger) {
    this.#logger = logger
  }

  /** @returns a function that ends the watch */
  add (service: Service): () => void {
    this.#services.set(service, { appliedEnd: -1, checks: 0, isStalled: false })
    return () => this.#services.delete(service)
  }

  /** @returns how many are stalled */
  check (): number {
    let stalled = 0
    for (const [service, seen] of this.#services) {
      const { replica: { role, log }, topic, partition } = service
      const appliedEnd = service.appliedEnd()
      const isServing = service.isServing()
      // A log that refuses writes is reported as that.
      const waits = role === 'leader' && log.rejection === undefined && (!isServing || appliedEnd < log.logEndOffset)
      seen.checks = waits && appliedEnd === seen.appliedEnd ? seen.checks + 1 : 0
      seen.appliedEnd = appliedEnd
      const isStalled = seen.checks >= stalledChecksMin + (isServing ? 0 : Math.floor(log.bytes / loadBytesPerCheck))
      if (isStalled && !seen.isStalled) {
        this.#logger.error({ topic, partition }, 'partition is stalled: it leads, but completes no requests')
      }
      seen.isStalled = isStalled
      if (isStalled) stalled++
    }
    return stalled
  }
}
