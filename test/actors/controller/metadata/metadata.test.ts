/** A metadata snapshot replaces the log below it, both on the broker that took it and on another one. */
import t from 'tap'
import { Metadata } from '../../../../src/actors/controller/metadata/metadata.ts'
import type { MetadataRecord } from '../../../../src/actors/controller/metadata/record.ts'
import type { MetadataState } from '../../../../src/actors/controller/metadata/state.ts'
import type { Offset, TopicId } from '../../../../src/base/ids.ts'
import { encode } from '../../../../src/base/encoding/msgpack.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { LogEntries } from '../../../../src/replication/replica/log-entries.ts'
import { batchOf, created, digest, founders, randomRecord, registered, topicId } from '../records.ts'

type Entries = LogEntries<MetadataRecord, Metadata>
const empty = (): Entries => new LogEntries(new Metadata(founders(3)))

function history (
  seed: number,
  length: number
): { readonly entries: Entries, readonly state: MetadataState, readonly batches: readonly Uint8Array[] } {
  const random = seededRandom(seed)
  const entries = empty()
  const { state } = entries.machine
  const batches: Uint8Array[] = []
  const put = (record: MetadataRecord): void => {
    const batch = batchOf([record], batches.length)
    batches.push(batch)
    entries.apply(batch)
    entries.commit(batches.length as Offset)
  }
  for (let id = 1; id <= 5; id++) put(registered(id))
  while (batches.length < length) {
    const record = randomRecord(state, random, 5)
    if (record !== undefined) put(record)
  }
  return { entries, state, batches }
}

/** The topics that were there each time that another broker's snapshot took their place. */
function watch ({ machine }: Entries): TopicId[][] {
  const replaced: TopicId[][] = []
  machine.observer = {
    applied: () => {},
    replaced: before => {
      replaced.push([...before.keys()])
    }
  }
  return replaced
}

const same = (a: MetadataState, b: MetadataState): boolean => JSON.stringify(digest(a)) === JSON.stringify(digest(b))

t.test('a snapshot and what follows it give what the whole log gives', async t => {
  for (let seed = 1; seed <= 40; seed++) {
    const half = history(seed, 60)
    const whole = history(seed, 120)
    const opened = empty()
    opened.restore(half.entries.snapshot())
    // From the start of a segment that lies below it.
    for (const batch of whole.batches.slice(50)) opened.apply(batch)
    t.equal(opened.appliedEnd, 60)
    opened.commit(120 as Offset)
    if (!same(opened.machine.state, whole.state)) {
      t.same(digest(opened.machine.state), digest(whole.state), `seed ${seed}`)
    }
  }
})

t.test('a snapshot has the form that the first version with snapshots gave it', async t => {
  const { entries, state } = history(1, 60)
  entries.machine.held = () => [[topicId(7), [0, 2]]]
  const topics = [...state.topics.values()].map((
    { id, name, config, configured, partitions }
  ) => [
    id,
    name,
    config,
    configured,
    partitions.map(
      (
        { initial, departed, replicas, adding, removing, origin, generation }
      ) => [initial, departed, replicas, adding, removing, origin, generation]
    )
  ])
  const { topics: _topics, ...rest } = state.tables()
  t.same(entries.snapshot(), encode(['metadata-1', 60, topics, rest, [[topicId(7), [0, 2]]]]))
})

t.test('what waits for its commit is in no snapshot', async t => {
  const { entries } = history(1, 20)
  const before = entries.snapshot()
  entries.apply(batchOf([created(99, [[1]])], 20))
  t.same(entries.snapshot(), before)
  t.equal(entries.appliedEnd, 20)
})

t.test("another broker's snapshot: what was known here is told once, and what waited here is given up", async t => {
  const entries = empty()
  const replaced = watch(entries)
  entries.apply(batchOf([created(1, [[1]])], 0))
  entries.commit(1 as Offset)
  entries.apply(batchOf([created(2, [[1]])], 1))
  const leader = history(3, 50)
  entries.restore(entries.adopt(leader.entries.snapshot()))
  entries.truncate(50 as Offset)
  t.same(replaced, [[topicId(1)]])
  t.ok(same(entries.machine.state, leader.state))
  t.equal(entries.uncommittedCount, 0)
})

t.test('an older snapshot does not take back what was replayed', async t => {
  const { entries, state } = history(5, 60)
  const replaced = watch(entries)
  const before = JSON.stringify(digest(state))
  entries.restore(history(5, 40).entries.snapshot())
  t.equal(JSON.stringify(digest(state)), before)
  t.equal(entries.appliedEnd, 60)
  t.same(replaced, [])
})

t.test('a snapshot says what files this broker may have, not those of the one that it came from', async t => {
  const [mine, theirs] = [history(6, 30), history(6, 40)]
  mine.entries.machine.held = () => [[topicId(7), [0, 2]]]
  theirs.entries.machine.held = () => [[topicId(8), [1]]]
  const kept = mine.entries.adopt(theirs.entries.snapshot())
  const opened = empty()
  opened.restore(kept)
  t.same(opened.machine.held(), [[topicId(7), [0, 2]]])
  t.ok(same(opened.machine.state, theirs.state))
})

t.test('the founders are those of the first snapshot, whatever is said at a start; a log that was made before there were any says nothing', async t => {
  const first = new LogEntries<MetadataRecord, Metadata>(new Metadata(founders(1))).snapshot()
  const opened = empty()
  const before = JSON.stringify(digest(opened.machine.state))
  opened.restore(new Uint8Array(0))
  t.equal(JSON.stringify(digest(opened.machine.state)), before)
  opened.restore(first)
  t.same([...opened.machine.state.members.keys()], [1])
  t.equal(opened.appliedEnd, 0)
})
