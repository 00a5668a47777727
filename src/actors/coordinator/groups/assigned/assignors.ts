/**
 * Computes the partitions that each member should have. An assignor that is given its own result as the current
 * assignment changes nothing, so a new coordinator leaves a balanced group alone.
 */
import type { TopicId } from '../../../../base/ids.ts'
import { rangeShifts } from '../../../../protocol/domain/dead-letters.ts'
import type { RosterMember } from './entries.ts'
import type { NamedPartitions } from './partitions.ts'
import { addTo, itemCost, type Work } from './work.ts'

export type Subscriber = Pick<RosterMember, 'memberId' | 'instanceId' | 'assigned'>

export interface SubscribedTopic {
  readonly id: TopicId
  readonly name: string
  readonly partitionCount: number
  /** At least one member. Topics with the same subscribers should share this list, which saves work. */
  readonly subscribers: readonly Subscriber[]
}

/** A partition and a member that should read it. */
type Pair = readonly [topic: SubscribedTopic, partition: number, member: Subscriber]
type Give = (...pair: Pair) => void

const assignors = { uniform, range, simple }
export type AssignorName = keyof typeof assignors
/** The assignors that members of consumer groups may ask for. The first is the default. */
export const consumerAssignors: readonly AssignorName[] = ['uniform', 'range']

/** Bounds the time that `uniform` spends on balancing. If it stops early, every partition still has an owner. */
const comparisonsMax = 50_000_000

/** Returns the partitions by member id. Members without partitions are omitted. */
export function* assign (
  assignor: AssignorName,
  topics: readonly SubscribedTopic[],
  group = ''
): Work<Map<string, NamedPartitions[]>> {
  const given = new Map<string, Map<SubscribedTopic, number[]>>()
  const give: Give = (topic, partition, { memberId }) => {
    if (!given.has(memberId)) given.set(memberId, new Map())
    addTo(given.get(memberId)!, topic, partition)
  }
  yield* assignors[assignor](topics, give, group)
  const assignment = new Map<string, NamedPartitions[]>()
  for (const [memberId, byTopic] of given) {
    for (const [{ id, name }, partitions] of byTopic) {
      addTo(assignment, memberId, { id, name, partitions: partitions.sort((a, b) => a - b) })
      yield partitions.length * itemCost
    }
  }
  return assignment
}

/**
 * Gives each member consecutive partitions, which are the same in topics of equal size and equal subscribers. The small
 * topics of retrying consumers are the exception.
 */
function* range (topics: readonly SubscribedTopic[], give: Give, group: string): Work {
  const small = topics.filter(({ partitionCount, subscribers }) => partitionCount < subscribers.length)
  const shifts = rangeShifts(group, new Map(small.map(({ name, partitionCount }) => [name, partitionCount])))
  const keyOf = ({ instanceId, memberId }: Subscriber): string =>
    instanceId === null ? `1${memberId}` : `0${instanceId}`
  for (const [subscribers, same] of bySubscribers(topics)) {
    const members = subscribers.toSorted((a, b) => keyOf(a) < keyOf(b) ? -1 : 1)
    yield 10 * members.length * itemCost
    for (const topic of same) {
      const shift = shifts.get(topic.name) ?? 0
      for (let partition = 0, index = 0; partition < topic.partitionCount; index++) {
        const end = partition + Math.ceil((topic.partitionCount - partition) / (members.length - index))
        while (partition < end) give(topic, partition++, members[(index + shift) % members.length]!)
      }
      yield topic.partitionCount * itemCost
    }
  }
}

/** The subscribers of one or more topics. The partitions of those topics are interchangeable among them. */
type Pool = readonly Load[]
type Partition = readonly [topic: SubscribedTopic, partition: number]

/** The partitions that `uniform` has given to a member so far. */
class Load {
  readonly byPool = new Map<Pool, Partition[]>()
  count = 0

  push (pool: Pool, partition: Partition): void {
    addTo(this.byPool, pool, partition)
    this.count++
  }

  pop (pool: Pool): Partition {
    const partitions = this.byPool.get(pool)!
    if (partitions.length === 1) this.byPool.delete(pool)
    this.count--
    return partitions.pop()!
  }
}

/** Evens out the members' numbers of partitions, and moves a partition only if that improves the balance. */
function* uniform (topics: readonly SubscribedTopic[], give: Give): Work {
  const loads = new Map(Array.from(yield* membersOf(topics), member => [member, new Load()]))
  const pools = new Map<SubscribedTopic, Pool>()
  for (const [subscribers, same] of bySubscribers(topics)) {
    const pool = subscribers.map(member => loads.get(member)!)
    for (const topic of same) pools.set(topic, pool)
    yield (pool.length + same.length) * itemCost
  }
  const current = yield* currentPairs(topics)
  // Members give up their last partitions first. In this order those come from all topics, so a busy one is shared.
  for (const pairs of yield* byPartitionNumber(current.values())) {
    for (const [topic, partition, member] of pairs) loads.get(member)!.push(pools.get(topic)!, [topic, partition])
    yield pairs.length * itemCost
  }
  for (const [topic, pool] of [...pools].sort((a, b) => a[1].length - b[1].length)) {
    const owned = new Set(current.get(topic)!.map(([, partition]) => partition))
    for (const partition of partitionsOf(topic)) {
      if (owned.has(partition)) continue
      lightest(pool).push(pool, [topic, partition])
      yield pool.length + itemCost
    }
    yield owned.size * itemCost
  }
  yield* balance([...loads.values()])
  for (const [member, { byPool, count }] of loads) {
    for (const [topic, partition] of [...byPool.values()].flat()) give(topic, partition, member)
    yield count * itemCost
  }
}

function* byPartitionNumber (lists: Iterable<readonly Pair[]>): Work<Pair[][]> {
  const byNumber = new Map<number, Pair[]>()
  for (const pairs of lists) {
    for (const pair of pairs) addTo(byNumber, pair[1], pair)
    yield pairs.length * itemCost
  }
  return Array.from(Int32Array.from(byNumber.keys()).sort(), partition => byNumber.get(partition)!)
}

/** Moves partitions from the most loaded members to subscribers that have at least two fewer. */
function* balance (loads: readonly Load[]): Work {
  let comparisons = 0
  for (let hasMoved = true; hasMoved;) {
    hasMoved = false
    for (const donors = [...loads]; donors.length > 0 && comparisons < comparisonsMax;) {
      let compared = donors.length
      const donor = heaviest(donors)
      const pool = donor.byPool.keys().find(pool => {
        compared += pool.length
        return lightest(pool).count < donor.count - 1
      })
      if (pool === undefined) donors.splice(donors.indexOf(donor), 1)
      else lightest(pool).push(pool, donor.pop(pool))
      hasMoved ||= pool !== undefined
      comparisons += compared
      yield compared + itemCost
    }
  }
}

function lightest (pool: Pool): Load {
  return pool.reduce((least, load) => load.count < least.count ? load : least)
}

function heaviest (pool: Pool): Load {
  return pool.reduce((most, load) => load.count > most.count ? load : most)
}

/**
 * The assignor of share groups. It pairs the partitions and subscribers of each topic until all have a partner. Topics
 * are handled separately, or a member could end up with only an idle topic.
 */
function* simple (topics: readonly SubscribedTopic[], give: Give): Work {
  for (const [topic, pairs] of yield* currentPairs(topics)) {
    const [partitions, members] = [partitionsOf(topic), topic.subscribers]
    if (partitions.length >= members.length) {
      const current = pairs.map(([, partition, member]) => [partition, member] as const)
      for (const [partition, member] of spread(partitions, members, current)) give(topic, partition, member)
    } else {
      const current = pairs.map(([, partition, member]) => [member, partition] as const)
      for (const [member, partition] of spread(members, partitions, current)) give(topic, partition, member)
    }
    yield 2 * (partitions.length + members.length) * itemCost
  }
}

/** Spreads items evenly over bins, and leaves an item in its current bin where that is possible. */
function spread<Item, Bin> (
  items: readonly Item[],
  bins: readonly Bin[],
  current: ReadonlyArray<readonly [Item, Bin]>
): Map<Item, Bin> {
  const placed = new Map<Item, Bin>()
  const counts = new Map<Bin, number>()
  const share = Math.floor(items.length / bins.length)
  let extras = items.length % bins.length
  const place = (item: Item, bin: Bin): boolean => {
    if (placed.has(item)) return true
    const count = counts.get(bin) ?? 0
    if (count > share || (count === share && extras === 0)) return false
    if (count === share) extras--
    counts.set(bin, count + 1)
    placed.set(item, bin)
    return true
  }
  for (const [item, bin] of current) place(item, bin)
  let next = 0
  for (const item of items) while (!place(item, bins[next]!)) next++
  return placed
}

/** Returns the part of the current assignment that the subscriptions still allow. */
function* currentPairs (topics: readonly SubscribedTopic[]): Work<Map<SubscribedTopic, Pair[]>> {
  const holders = new Map<TopicId, Array<readonly [member: Subscriber, partitions: readonly number[]]>>()
  for (const member of yield* membersOf(topics)) {
    for (const { id, partitions } of member.assigned) addTo(holders, id, [member, partitions])
    yield member.assigned.length * itemCost
  }
  const current = new Map(topics.map(topic => [topic, [] as Pair[]]))
  for (const [subscribers, same] of bySubscribers(topics)) {
    const allowed = new Set(subscribers)
    yield allowed.size * itemCost
    for (const topic of same) {
      const pairs = current.get(topic)!
      for (const [member, partitions] of holders.get(topic.id) ?? []) {
        if (!allowed.has(member)) continue
        for (const partition of partitions) if (partition < topic.partitionCount) pairs.push([topic, partition, member])
      }
      yield pairs.length * itemCost
    }
  }
  return current
}

function bySubscribers (topics: readonly SubscribedTopic[]): Map<readonly Subscriber[], SubscribedTopic[]> {
  return Map.groupBy(topics, ({ subscribers }) => subscribers)
}

function* membersOf (topics: readonly SubscribedTopic[]): Work<Set<Subscriber>> {
  const members = new Set<Subscriber>()
  for (const subscribers of bySubscribers(topics).keys()) {
    for (const member of subscribers) members.add(member)
    yield subscribers.length * itemCost
  }
  return members
}

function partitionsOf ({ partitionCount }: SubscribedTopic): number[] {
  return Array.from({ length: partitionCount }, (_, partition) => partition)
}
