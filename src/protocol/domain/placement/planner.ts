/**
 * Decides which brokers hold each partition, for new topics, drains, added brokers and rebalances. Its goals, in their
 * order: different racks; an even share of each topic, whose partitions are busy at the same time; even totals; even
 * bytes; varied partners, so that the work of a lost broker goes to many. The last two only break ties, and never cause
 * a move. The same input gives the same plan.
 */
import { hasNewReplica, Layout, lowest, type Partition, type PlanInput, scatter } from './layout.ts'
import { level, type Share } from './levelling.ts'

/** The replicas by topic and partition, in the order of the input. An unchanged partition keeps its list's identity. */
export type Plan = Array<Array<readonly number[]>>

/**
 * Adds the replicas that partitions lack, and replaces those on draining brokers, as far as there are brokers for that.
 * No other replica moves.
 */
export function placeMissing (input: PlanInput): Plan {
  const layout = new Layout(input)
  for (const partition of layout.topics.flat()) complete(layout, partition)
  level(layout, layout.topics, replicaShare(layout, 'new'))
  return withLeaders(layout, hasNewReplica)
}

/** Does the same, and also moves replicas and preferred leaders until no single move serves a goal. */
export function placeEvenly (input: PlanInput): Plan {
  return withLeaders(evenLayout(input), () => true)
}

/** Keeps only those moves of an even plan that give `broker` a replica. Other new brokers' shares stay in place. */
export function placeOn (broker: number, input: PlanInput): Plan {
  const layout = evenLayout(input)
  for (const partition of layout.topics.flat()) {
    const { origin, replicas } = partition
    layout.set(partition, origin)
    if (origin.includes(broker) || !replicas.includes(broker)) continue
    const gain = (id: number): number => layout.racks.gain(origin, id, broker)
    const donors = origin.filter(id => !replicas.includes(id) && gain(id) >= 0)
    const from = lowest(donors, id => -gain(id), id => Number(id !== origin[replicas.indexOf(broker)]))
    if (from !== undefined) layout.replace(partition, from, broker)
    // The controller follows no plan that names a draining broker.
    if (from !== undefined) complete(layout, partition)
  }
  return withLeaders(layout, hasNewReplica)
}

function evenLayout (input: PlanInput): Layout {
  const layout = new Layout(input)
  for (const partition of layout.topics.flat()) {
    complete(layout, partition)
    while (spreadOverRacks(layout, partition));
  }
  // A replica that has to be copied anyway can go elsewhere for free, so those come first.
  level(layout, layout.topics, replicaShare(layout, 'new'))
  level(layout, layout.topics, replicaShare(layout, 'all'))
  return layout
}

function complete (layout: Layout, partition: Partition): void {
  const staying = (): number[] => partition.replicas.filter(id => !layout.draining.includes(id))
  for (let others = staying(); others.length < partition.size; others = staying()) {
    const to = receiver(layout, partition, others)
    if (to === undefined) return
    const from = partition.replicas.find(id => !others.includes(id))
    if (from === undefined) layout.set(partition, [...others, to])
    else layout.replace(partition, from, to)
  }
}

/** Moves one replica out of the partition's most crowded rack. Returns false if no other rack is better. */
function spreadOverRacks (layout: Layout, partition: Partition): boolean {
  const { racks, live, total } = layout
  const { replicas, topic } = partition
  const from = lowest(
    replicas.filter(id => live.includes(id) && racks.neighbours(id, replicas) > 0),
    id => -racks.neighbours(id, replicas),
    id => -topic.replicas(id),
    id => -total.replicas(id),
    id => -layout.bytes(id)
  )
  if (from === undefined) return false
  const to = receiver(layout, partition, replicas.filter(id => id !== from))
  if (to === undefined || layout.full.includes(to) || racks.gain(replicas, from, to) <= 0) return false
  layout.replace(partition, from, to)
  return true
}

/** Chooses the broker for one more replica beside `others`. */
function receiver (layout: Layout, partition: Partition, others: readonly number[]): number | undefined {
  const { racks, live, full, absent, total } = layout
  const { origin, replicas, size, topic } = partition
  // A move to an absent broker would wait for it. A new partition works at once if a majority of it is live.
  const brokers = origin.length === 0 ? [...live, ...absent] : live
  const needsLive = 2 * (others.filter(id => absent.includes(id)).length + 1) >= size
  return lowest(
    brokers.filter(id => !replicas.includes(id)),
    id => Number(needsLive && absent.includes(id)),
    id => Number(full.includes(id)),
    id => racks.neighbours(id, others),
    id => Number(absent.includes(id)),
    id => topic.replicas(id),
    // Unequal totals would rank the brokers alike for every partition. The levelling restores their priority.
    id => topic.shared(id, others),
    id => total.replicas(id),
    // Bytes are hardly ever equal, so they yield once they have brought the same brokers together repeatedly.
    id => total.shared(id, others) >> 2,
    id => layout.bytes(id),
    id => total.shared(id, others),
    id => others.length === 0 ? id : scatter(id * total.replicas(id))
  )
}

/** @param movable  `new` leaves alone the replicas that exist already */
function replicaShare (layout: Layout, movable: 'new' | 'all'): Share {
  const { racks, total } = layout
  return {
    allowsChains: false,
    count: (loads, id) => loads.replicas(id),
    holders: ({ replicas, origin }) => movable === 'all' ? replicas : replicas.filter(id => !origin.includes(id)),
    canPass: ({ replicas }, from, to) =>
      replicas.includes(from) && !replicas.includes(to) && racks.gain(replicas, from, to) >= 0,
    choose: (partitions, from, to) => {
      // Partitions of this size would even out the bytes of the two brokers together with their counts.
      const idealBytes = (layout.bytes(from) - layout.bytes(to)) /
        Math.max(2, total.replicas(from) - total.replicas(to))
      return lowest(
        partitions,
        ({ origin }) => Number(origin.includes(from)) - Number(origin.includes(to)),
        ({ replicas, topic }) => Number(replicas[0] !== from && topic.leaders(from) > topic.leaders(to) + 1),
        ({ bytes }) => Math.abs(bytes - idealBytes),
        ({ replicas }) => total.shared(to, replicas) - total.shared(from, replicas)
      )!
    },
    pass: (partition, from, to) => layout.replace(partition, from, to)
  }
}

/** Evens out the preferred leaders, which copies nothing, and returns the finished plan. */
function withLeaders (layout: Layout, mayChange: (partition: Partition) => boolean): Plan {
  level(layout, layout.topics.map(partitions => partitions.filter(mayChange)), {
    allowsChains: true,
    count: (loads, id) => loads.leaders(id),
    holders: ({ replicas }) => replicas.slice(0, 1),
    canPass: ({ replicas }, from, to) => replicas[0] === from && replicas.includes(to),
    choose: (partitions, from, to) =>
      lowest(
        partitions,
        ({ origin }) => Number(origin[0] === from) - Number(origin[0] === to),
        partition => Number(!hasNewReplica(partition))
      )!,
    pass: (partition, _, to) => layout.set(partition, [to, ...partition.replicas.filter(id => id !== to)])
  })
  return layout.result()
}
