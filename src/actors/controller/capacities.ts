/**
 * How many replicas each broker has files and memory for. Every broker tells all others when their link comes up, and
 * every few seconds, so a newly elected controller already knows it, even of a broker that has stopped since.
 *
 * A report that is lost, late or doubled leaves an older figure in force until the next one. That can change only
 * whether a request is refused, and nothing that is stored.
 */
import type { MemberId } from '../../base/ids.ts'
import type { MetadataState } from './metadata/state.ts'
import type { CapacityReport } from './peer-messages.ts'

export type Capacity = Omit<CapacityReport, 'kind'>
const ticksPerReport = 5

export class Capacities {
  readonly #self: MemberId
  readonly #own: () => Capacity
  readonly #others = new Map<MemberId, Capacity>()
  #ticks = 0

  constructor (self: MemberId, own: () => Capacity) {
    this.#self = self
    this.#own = own
  }

  report (): CapacityReport {
    return { kind: 'capacity-report', ...this.#own() }
  }

  /** @returns whether it is time to repeat the report */
  tick (): boolean {
    return this.#ticks++ % ticksPerReport === 0
  }

  learn (from: MemberId, capacity: Capacity): void {
    this.#others.set(from, capacity)
  }

  /**
   * Returns why a broker cannot take `added` more replicas, or undefined if it can.
   * @param held  the replicas that it has, or must keep room for
   */
  shortage (member: MemberId, held: number, added: number, state: MetadataState): string | undefined {
    const capacity = member === this.#self ? this.#own() : this.#others.get(member)
    if (capacity === undefined || held + added <= capacity.replicasMax) return undefined
    const { replicasMax, limit, remedy } = capacity
    const nodeId = state.nodeOf(member)!
    return `broker ${state.brokers.get(nodeId)?.name ?? nodeId} has room for ${Math.max(0, replicasMax - held)} more ` +
      `partitions, not ${added}: ${limit} allows ${replicasMax}, including those of internal topics; ${remedy}, ` +
      'add brokers, or use fewer partitions'
  }

  /** Returns why some broker cannot take the replicas that it would gain if the loads became `after`. */
  shortageAfter (after: MetadataState['loads'], state: MetadataState): string | undefined {
    return state.brokers.values().map(({ member }) => {
      const held = state.loads.replicas(member)
      const gained = after.replicas(member) - held
      return gained > 0 ? this.shortage(member, held, gained, state) : undefined
    }).find(Boolean)
  }
}
