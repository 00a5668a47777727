/**
 * Checks regularly that this broker can use the cluster's store, so that a mistake shows even while all topics are
 * idle. It runs on the controller's thread, which compares the results with those of the other brokers.
 */
import type { StoreAccess } from '../../actors/controller/fitness/messages.ts'
import type { ArchiveFailure } from '../../storage/tiering/requests.ts'
import { backOffMs } from '../../base/back-off.ts'
import type { Clock } from '../../base/clock.ts'
import { isTiered } from '../../config/tiering.ts'
import { storeProbeMs } from '../../protocol/domain/unfitness.ts'
import type { MetadataCache } from '../../net/gateway/metadata-cache.ts'

const retry = { firstMs: 1000, msMax: storeProbeMs }

export class StoreProbe {
  readonly #clock: Clock
  readonly #announce: () => Promise<ArchiveFailure | undefined>
  #dueAt = -Infinity
  #failures = 0
  /** The live brokers at the last probe. A change may demand further markers at once. */
  #cluster: string | undefined
  /** When the first and the last of the latest probes with the same result began. */
  #run: { readonly works: boolean, readonly firstAt: number, readonly lastAt: number } | undefined

  constructor (clock: Clock, announce: () => Promise<ArchiveFailure | undefined>) {
    this.#clock = clock
    this.#announce = announce
  }

  get access (): StoreAccess | undefined {
    const [run, now] = [this.#run, this.#clock.monotonicMs()]
    return run && { works: run.works, firstAgeMs: now - run.firstAt, lastAgeMs: now - run.lastAt }
  }

  /** Call it once a second, from the first tiered topic on. */
  async tick (metadata: MetadataCache, hasStore: boolean): Promise<void> {
    const now = this.#clock.monotonicMs()
    const cluster = metadata.live.map(one => `${one.member} ${one.storeTag}`).join()
    const hasChanged = cluster !== this.#cluster
    if (this.#dueAt === Infinity || (now < this.#dueAt && !hasChanged)) return
    this.#cluster = cluster
    this.#dueAt = Infinity
    const isUsed = Iterator.from(metadata.topics()).some(({ config }) => isTiered(config))
    // The objects of former topics can be removed only once the markers are there.
    const isNeeded = isUsed || (hasStore && (hasChanged || this.#failures > 0))
    const works = !isNeeded || await this.#announce() === undefined
    const firstAt = this.#run?.works === works ? this.#run.firstAt : now
    this.#run = isUsed ? { works, firstAt, lastAt: now } : undefined
    this.#failures = works ? 0 : this.#failures + 1
    this.#dueAt = now + (works ? storeProbeMs : backOffMs(retry, this.#failures))
  }
}
