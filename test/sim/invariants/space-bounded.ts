/** The files of a replica at rest are bounded by what is alive: its pending messages, or the state of a coordinator. */
import type { PendingStore } from '../../../src/storage/pending/store.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'

/** What a pending message takes in a file besides its body, at most. */
const entryBytesMax = 100
/** The documented four segments of dead bytes. */
const deadSegmentsMax = 4

export class SpaceBounded implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #stores = new WeakMap<ReplicaView, PendingStore>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  folded (_group: GroupView, replica: ReplicaView, store: PendingStore): void {
    this.#stores.set(replica, store)
  }

  rested (group: GroupView, replica: ReplicaView, stateBytes: number | undefined): void {
    const problem = stateBytes === undefined ? this.#keptFiles(replica) : this.#coordinatorLog(replica, stateBytes)
    if (problem !== undefined) this.#violate('SpaceBounded', `${group.name}: broker ${replica.broker} ${problem}`)
  }

  /** Files below the start of the log stay only for the pending messages in them. */
  #keptFiles (replica: ReplicaView): string | undefined {
    const { segments, logStartOffset, config } = replica.log
    const { count = 0, bytes = 0 } = this.#stores.get(replica)?.slots ?? {}
    const kept = segments.filter((_, index) => (segments[index + 1]?.base ?? Infinity) <= logStartOffset)
    const keptBytes = kept.reduce((sum, { size }) => sum + size, 0)
    const bytesMax = count === 0 ? 0 : 2 * (bytes + count * entryBytesMax) + deadSegmentsMax * config.segmentBytesMax
    if (keptBytes <= bytesMax) return undefined
    return `keeps ${keptBytes} bytes in ${kept.length} files for ${count} pending messages of ${bytes} bytes`
  }

  #coordinatorLog ({ log }: ReplicaView, stateBytes: number): string | undefined {
    const intervalBytes = Math.max(this.#promises.snapshotBytesMin, 4 * stateBytes)
    if (log.bytes <= 4 * intervalBytes) return undefined
    return `has ${log.bytes} bytes of log for a state of ${stateBytes} bytes`
  }
}
