/** Checks the planner against the properties of any good plan: racks, evenness, few moves, and a stable result. */
import t from 'tap'
import type { PlanBroker, PlanInput } from '../../../../src/protocol/domain/placement/layout.ts'
import { Loads } from '../../../../src/protocol/domain/placement/loads.ts'
import { placeEvenly, placeMissing, placeOn, type Plan } from '../../../../src/protocol/domain/placement/planner.ts'
import { Racks } from '../../../../src/protocol/domain/placement/racks.ts'
import { placementRisks } from '../../../../src/protocol/domain/placement/risks.ts'
import assert from 'node:assert/strict'
import fc from '../../../support/properties.ts'

type Topic = Plan[number]

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)
/** A letter names the rack, `-` means none, and a capital letter an absent broker. */
const brokersIn = (racks: string): PlanBroker[] =>
  Array.from(racks, (rack, index) => ({
    id: index + 1,
    rack: rack === '-' ? null : rack.toLowerCase(),
    state: /[A-Z]/.test(rack) ? 'absent' : 'live',
    bytes: 0
  }))
const inputOf = (brokers: readonly PlanBroker[], plan: Plan, wanted = 0): PlanInput => ({
  brokers,
  topics: plan.map(topic => ({ partitions: topic.map(replicas => ({ replicas, wanted })) }))
})
const held = (topic: Topic, id: number): number => topic.filter(replicas => replicas.includes(id)).length
const leadersOf = (topic: Topic): Topic => topic.map(replicas => replicas.slice(0, 1))

function spread (topic: Topic, brokers: readonly PlanBroker[]): number {
  const counts = brokers.map(({ id }) => held(topic, id))
  return Math.max(...counts) - Math.min(...counts)
}

function copies (before: Plan, after: Plan): number[] {
  const origins = before.flat()
  return after.flat().flatMap((replicas, index) => replicas.filter(id => !origins[index]!.includes(id)))
}

/** Creates topics one after another, as the controller does. */
function create (brokers: readonly PlanBroker[], sizes: readonly number[], wanted: number, fixed: Topic = []): Plan {
  const loads = new Loads()
  for (const replicas of fixed) loads.count(replicas, 1)
  return sizes.map(size => {
    const partitions = range(size).map(() => ({ replicas: [], wanted }))
    const [topic] = placeMissing({ brokers, loads, topics: [{ partitions, fixed }] })
    for (const replicas of topic!) loads.count(replicas, 1)
    return topic!
  })
}

function assertEven (plan: Plan, brokers: readonly PlanBroker[]): void {
  const rackOf = (id: number): string | number => brokers[id - 1]!.rack ?? id
  const racks = new Set(brokers.map(({ id }) => rackOf(id))).size
  for (const replicas of plan.flat()) {
    assert.equal(new Set(replicas).size, replicas.length)
    assert.equal(new Set(replicas.map(rackOf)).size, Math.min(replicas.length, racks))
    assert.equal(new Racks(brokers).critical(replicas), undefined)
  }
  for (const rack of Map.groupBy(brokers, ({ rack }) => rack).values()) {
    for (const topic of [...plan, plan.flat()]) assert.ok(spread(topic, rack) <= 1, 'even within a rack')
  }
  for (const topic of plan) {
    if (spread(topic, brokers) <= 1) assert.ok(spread(leadersOf(topic), brokers) <= 1, 'even leaders')
  }
}

const racksOf = (letters: string): fc.Arbitrary<PlanBroker[]> =>
  fc.string({ unit: fc.constantFrom(...letters), minLength: 3, maxLength: 10 }).map(brokersIn)
const anyBrokers = fc.oneof(racksOf('-'), racksOf('abc'), racksOf('abcd-'))
const anySizes = fc.array(fc.integer({ min: 1, max: 25 }), { minLength: 1, maxLength: 6 })
const clustersOf = (some: fc.Arbitrary<PlanBroker[]>) => some.chain(brokers => {
  const topic = fc.integer({ min: 1, max: Math.min(5, brokers.length - 1) }).chain(size =>
    fc.array(fc.shuffledSubarray(brokers.map(({ id }) => id), { minLength: size, maxLength: size }), { size: 'small' })
  )
  return fc.record({ brokers: fc.constant(brokers), before: fc.array(topic, { maxLength: 6 }) })
})

t.test('new topics and added partitions are even, in whatever order the brokers are listed', async t => {
  fc.assert(fc.property(anyBrokers, anySizes, fc.integer({ min: 1, max: 3 }), (brokers, sizes, replicas) => {
    const plan = create(brokers, sizes, replicas)
    assert.ok(plan.flat().every(({ length }) => length === replicas))
    assertEven(plan, brokers)
    assert.deepEqual(create(brokers.toReversed(), sizes, replicas), plan)
    const grown = [...plan[0]!, ...create(brokers, sizes.slice(-1), replicas, plan[0])[0]!]
    for (const rack of Map.groupBy(brokers, ({ rack }) => rack).values()) assert.ok(spread(grown, rack) <= 1)
  }))
  for (const brokers of ['---', '-----', 'abcabcabc'].map(brokersIn)) {
    const plan = create(brokers, [12, 1, 30, 16, 3, 7], 3)
    t.same(copies(plan, placeEvenly(inputOf(brokers, plan))), [], 'a rebalance has nothing to copy')
  }
})

t.test('a rebalance makes any cluster even, and plans nothing for its own result', async t => {
  fc.assert(
    fc.property(clustersOf(anyBrokers), fc.constantFrom(0, 3), ({ brokers, before }, wanted) => {
      const after = placeEvenly(inputOf(brokers, before, wanted))
      assert.deepEqual(after.flat().map(one => one.length), before.flat().map(one => Math.max(one.length, wanted)))
      assertEven(after, brokers)
      assert.deepEqual(placeEvenly(inputOf(brokers, after, wanted)), after)
    }),
    { numRuns: 300 }
  )
  t.pass()
})

t.test('absent brokers neither get nor lose replicas', async t => {
  fc.assert(fc.property(clustersOf(racksOf('abcAC')), ({ brokers, before }) => {
    const after = placeEvenly(inputOf(brokers, before))
    assert.ok([...copies(before, after), ...copies(after, before)].every(id => brokers[id - 1]!.state === 'live'))
    assert.deepEqual(placeEvenly(inputOf(brokers, after)), after)
  }))
  t.pass()
})

t.test('one topic is evened out with the fewest copies that can do it', async t => {
  fc.assert(fc.property(clustersOf(racksOf('-')), ({ brokers, before }) => {
    const topic = before.flat()
    const counts = brokers.map(({ id }) => held(topic, id)).sort((a, b) => b - a)
    const surplus = counts.map((count, rank) => count - Math.ceil((topic.flat().length - rank) / counts.length))
    const fewest = surplus.reduce((sum, count) => sum + Math.max(0, count), 0)
    assert.equal(copies([topic], placeEvenly(inputOf(brokers, [topic]))).length, fewest)
  }))
  t.pass()
})

t.test('a drain moves only the replicas of that broker, each to the best rack', async t => {
  fc.assert(fc.property(clustersOf(anyBrokers), ({ brokers, before }) => {
    const after = placeMissing(inputOf(brokers.with(0, { ...brokers[0]!, state: 'draining' }), before))
    assert.deepEqual(copies(after, before), range(held(before.flat(), 1)).map(() => 1))
    const racks = new Racks(brokers)
    for (const [index, from] of before.flat().entries()) {
      const to = after.flat()[index]!
      const gains = brokers.filter(({ id }) => !from.includes(id)).map(({ id }) => racks.gain(from, 1, id))
      if (from.includes(1)) assert.equal(racks.gain(from, 1, copies([[from]], [[to]])[0]!), Math.max(...gains))
      else assert.equal(to, from)
    }
  }))
  t.pass()
})

t.test('an added broker gets a share of each topic, and no other broker gets anything', async t => {
  fc.assert(fc.property(fc.constantFrom('----', '-------', 'abca', 'abcabca'), anySizes, (racks, sizes) => {
    const brokers = brokersIn(racks)
    const before = create(brokers.slice(0, -1), sizes, 3)
    const after = placeOn(brokers.length, inputOf(brokers, before))
    assert.ok(copies(before, after).every(id => id === brokers.length))
    for (const topic of after) assert.ok(spread(topic, brokers.filter(({ rack }) => rack === brokers[0]!.rack)) <= 1)
    assert.deepEqual(placeOn(brokers.length, inputOf(brokers, after)), after)
  }))
  const shares = (racks: string, size: number): number[][] =>
    placeOn(4, inputOf(brokersIn(racks), create(brokersIn('---'), [size, size, size], 3)))
      .map(topic => [held(topic, 4), held(leadersOf(topic), 4)])
  t.same(shares('----', 12), [[9, 3], [9, 3], [9, 3]])
  t.same(shares('-----', 20).map(([count]) => count), [12, 12, 12], 'the share of a fifth broker is not copied twice')
})

t.test('bytes break ties', async t => {
  const brokers = brokersIn('--').map(one => ({ ...one, bytes: one.id === 1 ? 1010 : 0 }))
  t.same(create(brokers, [1], 1), [[[2]]])
  const topics = range(20).map(index => ({ partitions: [{ replicas: [1], bytes: index < 10 ? 1 : 100 }] }))
  t.equal(held(placeOn(2, { brokers, topics }).slice(10).flat(), 2), 5, 'half of the large topics move')
})

t.test('small topics vary their partners, also if the disks are unequally full', async t => {
  for (const bytes of [0, 1e9]) {
    const brokers = brokersIn('abcabcabc').map(one => ({ ...one, bytes: one.id * bytes }))
    const all = create(brokers, range(300).map(() => 1), 3).flat()
    t.ok(new Set(all.map(replicas => String(replicas.toSorted()))).size >= 20)
    const ofFirst = all.filter(replicas => replicas.includes(1))
    t.ok(spread(ofFirst, brokers.filter(({ rack }) => rack !== 'a')) <= 8)
    t.ok(spread(all, brokers) <= 1 && spread(leadersOf(all), brokers) <= 2)
  }
})

t.test('a new partition uses an absent broker only for a missing rack, and keeps a live majority', async t => {
  const [topic] = create(brokersIn('abCabC'), [6], 3)
  t.same([3, 6].map(id => [held(topic!, id), held(leadersOf(topic!), id)]), [[3, 0], [3, 0]])
  t.equal(held(create(brokersIn('abcC'), [6], 3)[0]!, 4), 0)
  t.equal(held(create(brokersIn('aaB'), [6], 2)[0]!, 3), 0)
  t.ok(create(brokersIn('aaBC'), [6], 3)[0]!.every(replicas => replicas.includes(1) && replicas.includes(2)))
})

t.test('ten times the partitions take about ten times the steps', async t => {
  const { replicas, leaders } = Loads.prototype
  const { neighbours } = Racks.prototype
  let steps = 0
  const counted = (method: (...input: never[]) => number) =>
    function (this: unknown, ...input: never[]) {
      steps++
      return method.apply(this, input)
    }
  Object.assign(Loads.prototype, { replicas: counted(replicas), leaders: counted(leaders) })
  Object.assign(Racks.prototype, { neighbours: counted(neighbours) })
  t.teardown(() => {
    Object.assign(Loads.prototype, { replicas, leaders })
    Object.assign(Racks.prototype, { neighbours })
  })
  for (const topicSize of [1, 100, Infinity]) {
    const [few, many] = [300, 3000].map(count => {
      const size = Math.min(count, topicSize)
      steps = 0
      placeOn(7, inputOf(brokersIn('abcabca'), create(brokersIn('abcabc'), range(count / size).map(() => size), 3)))
      return steps
    })
    t.ok(many! < 13 * few!, `topics of ${topicSize}: ${few} and ${many}`)
  }
})

t.test('a risk is reported only if the cluster can avoid it', async t => {
  const partitions = [[1, 2, 3], [1], [1, 2]].map((replicas, index) => ({ topic: `t${index}`, partition: 0, replicas }))
  t.same(placementRisks(brokersIn('aabc'), [1, 2, 4], partitions), {
    exposedPartitions: [{ ...partitions[0], rack: 'a' }],
    exposedVoters: { rack: 'a', brokers: [1, 2] },
    unreplicatedTopics: ['t1']
  })
  const drained = brokersIn('aabc').map(one => ({ ...one, isDraining: one.rack === 'c' }))
  for (const brokers of [brokersIn('aabb'), brokersIn('----'), drained]) {
    const { exposedPartitions, exposedVoters } = placementRisks(brokers, [1, 2, 4], partitions)
    t.same([exposedPartitions, exposedVoters], [[], null])
  }
  t.same(placementRisks(brokersIn('ab'), [1], partitions.slice(1)).unreplicatedTopics, [])
})

t.test('a full broker may lose replicas, but gets only those that no other can take', async t => {
  const withFull = (racks: string, full: number): PlanBroker[] =>
    brokersIn(racks).map(broker => broker.id === full ? { ...broker, state: 'full' } : broker)
  const before = create(brokersIn('---'), [12], 3)
  t.same(copies(before, placeEvenly(inputOf(withFull('aabc', 4), before))), [])
  t.ok(held(placeEvenly(inputOf(withFull('----', 3), before))[0]!, 3) < 12)
  const drained = (racks: string): number[] => {
    const brokers = withFull(racks, 4).map((one): PlanBroker => one.id === 1 ? { ...one, state: 'draining' } : one)
    return [...new Set(copies(before, placeMissing(inputOf(brokers, before))))]
  }
  t.same([drained('-----'), drained('----')], [[5], [4]])
})
