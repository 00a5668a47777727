/** How a cluster grows from three brokers to nine in three racks, for the simulator and for real processes. */
import type { RandomSource } from '../../../src/base/prng.ts'

export const rackNames = ['a', 'b', 'c']
export const founderCount = 3

/** Brokers are named by their index, which is also the order in which they join. */
export type Event =
  { readonly kind: 'join' | 'add' | 'drain' | 'undrain', readonly broker: number } |
  { readonly kind: 'kill' | 'restart', readonly brokers: readonly number[] } |
  { readonly kind: 'create', readonly topic: string, readonly partitions: number }

export interface Story {
  readonly racks: readonly string[]
  /** An outage may leave no controller, so the cluster may reject any of the requests among these. */
  readonly events: readonly Event[]
}

export function drawStory (random: RandomSource, partitionsMax: number): Story {
  const below = (end: number): number => Math.floor(random.next() * end)
  const undrawn = [...rackNames, ...rackNames, ...rackNames]
  const racks = [...undrawn].map(() => undrawn.splice(below(undrawn.length), 1)[0]!)
  const events: Event[] = []
  const create = (): Event => ({ kind: 'create', topic: `at-${events.length}`, partitions: 1 + below(partitionsMax) })
  events.push(create())
  let drained: number | undefined
  for (let broker = founderCount; broker < racks.length; broker++) {
    events.push({ kind: 'join', broker })
    if (below(2) === 0) events.push({ kind: 'add', broker })
    const victim = below(broker + 1)
    const rack = [...racks.keys()].filter(other => other <= broker && racks[other] === racks[victim])
    const brokers = [[], [victim], rack][below(3)]!
    events.push({ kind: 'kill', brokers })
    if (below(2) === 0) events.push(create())
    if (below(2) === 0) {
      if (drained !== undefined) events.push({ kind: 'undrain', broker: drained })
      events.push({ kind: 'drain', broker: drained = below(broker + 1) })
    }
    events.push({ kind: 'restart', brokers })
  }
  return { racks, events }
}

/** Returns what is wrong with the placement of a topic, or of the voters as a topic of one partition. */
export function placementFaults (
  name: string,
  partitions: ReadonlyArray<readonly number[]>,
  brokers: ReadonlyArray<{ readonly nodeId: number, readonly rack: string | null }>
): string[] {
  return [...Map.groupBy(brokers, ({ rack }) => rack)].flatMap(([rack, inRack]) => {
    const ids = inRack.map(({ nodeId }) => nodeId)
    const counts = ids.map(id => partitions.filter(replicas => replicas.includes(id)).length)
    return [
      ...Math.max(...counts) - Math.min(...counts) > 1 ? [`${name} has ${counts} replicas in rack ${rack}`] : [],
      ...partitions.filter(replicas => replicas.filter(id => ids.includes(id)).length !== 1)
        .map(replicas => `${name} on ${replicas} should have one replica in rack ${rack}`)
    ]
  })
}
