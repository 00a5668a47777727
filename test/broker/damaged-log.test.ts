/**
 * Damaged logs, which are discarded if their last known configuration has other voters, and logs that may lack entries.
 */
import t, { type Test } from 'tap'
import { MemoryBudget } from '../../src/runtime/memory-budget.ts'
import { type DerivedState, ReplicaState } from '../../src/replication/replica/replica-state.ts'
import type { ActorContext } from '../../src/runtime/actors/cell.ts'
import type { ActorId, MemberId, Offset, Term } from '../../src/base/ids.ts'
import type { GroupEntry } from '../../src/actors/coordinator/groups/group-entry.ts'
import { GroupTable } from '../../src/actors/coordinator/groups/group-table.ts'
import { PartitionState } from '../../src/actors/partition/partition-state.ts'
import { groupsTopic, internalConfig } from '../../src/protocol/domain/internal-topics.ts'
import { encode } from '../../src/base/encoding/msgpack.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { LogEntries } from '../../src/replication/replica/log-entries.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { HardStateStore } from '../../src/storage/disk/hard-state-store.ts'
import { noteRestart, removeAllSegments } from '../../src/storage/log/recovery/log-restart.ts'
import { segmentPath } from '../../src/storage/log/segments/segment.ts'
import { createMetrics } from '../../src/runtime/metrics/metrics.ts'
import { PartitionFactory, type PartitionFactoryOptions } from '../../src/broker/partitions/partition-factory.ts'
import { votersOnly } from '../../src/replication/raft/configuration.ts'
import { ReactorLogs, type ReactorLogsOptions } from '../../src/broker/partitions/reactor-logs.ts'
import type { PartitionSpec } from '../../src/actors/controller/partition-spec.ts'
import { FaultyDisk } from '../storage/disk/faulty-disk.ts'
import { batchOf, LogHost } from '../storage/log/kit.ts'

const members = (...ids: number[]): MemberId[] => ids as MemberId[]
const quiet = { info: () => {}, warn: () => {}, error: () => {} }
/** The fields of the last warning or error about a partition. */
let logged: Record<string, unknown> = {}

function logsOn (disk: FaultyDisk): ReactorLogs {
  const clock = { monotonicMs: () => 0, wallMs: () => 0 }
  const options = {
    dataDir: '/d',
    disk,
    clock,
    bootId: 'b',
    scans: { scan: undefined },
    metrics: { add: () => {}, observe: () => {} },
    turn: () => 0,
    writeCacheBytes: 1 << 20,
    logger: quiet
  }
  return new ReactorLogs(options as unknown as ReactorLogsOptions)
}

/** A log of the group of `voters` that lost its middle. */
async function damagedLog (voters: readonly MemberId[]): Promise<{ disk: FaultyDisk, logs: ReactorLogs }> {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const logs = logsOn(disk)
  const directory = logs.directory('a', 0)
  const host = await LogHost.open({
    directory,
    disk,
    bootId: 'b',
    config: { flush: 'always' },
    replay: new ReplicaState(votersOnly(voters), new PartitionState()).replay()
  })
  host.append(batchOf(3, 100))
  await host.flush()
  await host.log.close()
  const file = await disk.open(segmentPath(directory, 0 as Offset, 'log'), 'write')
  await file.truncate(10)
  await file.close()
  return { disk, logs }
}

/** Makes the partition. @returns what was said of it; 'made': it got as far as a replica */
async function made (
  t: Test,
  disk: FaultyDisk,
  logs: ReactorLogs,
  spec: Partial<PartitionSpec>,
  fresh = true,
  onMade: (acceptsLoss: () => boolean) => void = () => {},
  isSingle = false
): Promise<string[]> {
  const told: string[] = []
  const factory = new PartitionFactory({
    context: {
      thread: 0,
      init: {
        membership: { member: 1 },
        config: { logFlush: 'always' },
        mayHaveLogLoss: true,
        raftAddress: isSingle ? undefined : {},
        threadPorts: [],
        metrics: createMetrics(2)
      }
    },
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    logs,
    memory: new MemoryBudget(),
    schedules: async () => (await import('../../src/actors/partition/pending/schedules/schedules.ts')).Schedules,
    coordinators: async () => await import('../../src/broker/partitions/coordinator-shards.ts'),
    metrics: { add: () => {}, set: () => {} },
    topics: { of: () => ({ add: () => {} }) },
    logger: {
      ...quiet,
      warn: (fields: typeof logged) => {
        logged = fields
      },
      error: (fields: typeof logged, text: string) => {
        logged = fields
        told.push(text)
      }
    },
    replicas: {
      state: (voters: MemberId[], owner: DerivedState) => new ReplicaState(votersOnly(voters), owner),
      make: (_group: unknown, _log: unknown, _state: unknown, { acceptsLoss }: { acceptsLoss: () => boolean }) => {
        onMade(acceptsLoss)
        throw new Error('made')
      }
    }
  } as unknown as PartitionFactoryOptions)
  await factory.make(
    { self: 0 as ActorId, fresh } as ActorContext,
    { topicId: 'a', topic: 'a', partition: 0, config: {}, mayBegin: true, ...spec } as PartitionSpec
  ).catch((error: Error) => told.push(error.message))
  t.comment((await disk.list('/d/topics')).join(' '))
  return told
}

t.test('the only voter of a group that is to get others keeps its log, whatever is meant', async t => {
  const { disk, logs } = await damagedLog(members(1))
  t.same(await made(t, disk, logs, { initial: members(1), voters: members(1, 2) }), [
    'partition quarantined: its log is damaged'
  ])
  t.same(await disk.list('/d/topics'), ['a-0'])
})

t.test('where others vote the log is given up, and kept until the new one is whole', async t => {
  const { disk, logs } = await damagedLog(members(1, 2, 3))
  t.same(await made(t, disk, logs, { initial: members(1, 2, 3), voters: members(1) }), [
    'log is damaged; fetching it again from the other replicas',
    'made'
  ])
  t.same((await disk.list('/d/topics')).toSorted(), ['a-0', 'a-0.damaged', 'a-0.lost'])
  const kept = await disk.list('/d/topics/a-0.damaged')
  await logs.giveUp('a', 0)
  t.same(
    await disk.list('/d/topics/a-0.damaged'),
    kept,
    'of two that were given up the first: the second came from others'
  )
  const markers = logs.markers('a', 0)
  const over = await new Promise(resolve => {
    markers.over.run(resolve)
  })
  t.same(over, { kind: 'amnesia-over', isMarked: true })
  t.same(await disk.list('/d/topics'), [])
})

t.test('a log of groups without the snapshot that it begins with is damaged', async t => {
  for (const { voters, told } of [
    { voters: members(1, 2, 3), told: ['log is damaged; fetching it again from the other replicas', 'made'] },
    { voters: members(1), told: ['partition quarantined: its log is damaged'] }
  ]) {
    const disk = new FaultyDisk({ random: seededRandom(1) })
    const logs = logsOn(disk)
    const directory = logs.directory('a', 0)
    const entries = new LogEntries(new GroupTable())
    const state = new ReplicaState(votersOnly(voters), entries)
    const host = await LogHost.open({
      directory,
      disk,
      bootId: 'b',
      config: { flush: 'always', segmentBytesMax: 100 },
      replay: state.replay()
    })
    for (let at = 1; at <= 3; at++) {
      const batch = buildBatch({
        records: [{ value: encode({ kind: 'offsets', id: 'g', at, topics: [] } satisfies GroupEntry) }]
      })
      host.append(batch)
      await host.flush()
    }
    // As after a reset by the leader: there is one snapshot, and the log begins where it ends.
    const table = new GroupTable()
    entries.restore(encode([table.form, 2, ...table.snapshot()]))
    host.log.checkpoint(host, { offset: 2 as Offset, bytes: state.snapshot(2 as Offset) })
    await host.settle(() => host.log.snapshotOffset === 2)
    host.log.advanceHighWatermark(3 as Offset)
    host.log.deleteBefore(2 as Offset, host)
    await host.waitFor('start-moved')
    await host.log.close()
    const spec = { initial: voters, voters, config: internalConfig(groupsTopic) }
    t.same(await made(t, disk, logs, spec), ['made'])
    for (const name of await disk.list(directory)) {
      if (name.endsWith('.snapshot')) await disk.remove(`${directory}/${name}`)
    }
    t.same(await made(t, disk, logs, spec), told)
    t.equal(await logs.markers('a', 0).read(), voters.length > 1 ? 'surely' : undefined)
  }
})

t.test('a replica that was added later and has not caught up gives up its log', async t => {
  const { disk, logs } = await damagedLog([])
  await logs.markers('a', 0).write('surely')
  t.match(await made(t, disk, logs, { initial: [], voters: members(1, 2) }), [/fetching it again/, 'made'])
})

t.test('a log that is gone is lost if its group has voted here', async t => {
  for (const { voted = true, fresh = true, initial = members(1, 2, 3), voters = initial, loss } of [
    { loss: 'surely' },
    { initial: members(1), voters: members(1, 2), loss: 'surely' },
    { fresh: false, loss: 'surely' },
    { voted: false, loss: undefined },
    { voted: false, initial: members(1), loss: undefined }
  ]) {
    const disk = new FaultyDisk({ random: seededRandom(1) })
    const logs = logsOn(disk)
    const store = await HardStateStore.open(disk, '/d/meta')
    // A new topic had the file read before.
    if (!fresh) await logs.isLost('b', 0, true)
    if (voted) {
      await new Promise(resolve => {
        store.save('a-0', { term: 1 as Term, vote: 1 }, resolve)
      })
    }
    const told = await made(t, disk, logs, { initial, voters }, fresh)
    t.same([told.length, told.at(-1), await logs.markers('a', 0).read()], [loss === undefined ? 1 : 2, 'made', loss])
    // By now there is a log, and the next start says nothing new.
    t.same(await made(t, disk, logs, { initial, voters }), ['made'])
    t.equal(await logs.markers('a', 0).read(), loss)
  }
})

for (const flush of ['always', 'os'] as const) {
  t.test(`after a loss of power what was written under ${flush} is ${flush === 'os' ? '' : 'not '}doubted, though each write is synced from now on`, async t => {
    const disk = new FaultyDisk({ random: seededRandom(1) })
    const logs = logsOn(disk)
    const host = await LogHost.open({ directory: logs.directory('a', 0), disk, bootId: 'a', config: { flush } })
    host.append(batchOf(3, 100))
    await host.flush()
    const after = disk.crash()
    const again = logsOn(after)
    t.same(await made(t, after, again, { initial: members(1, 2, 3), voters: members(1, 2, 3) }), ['made'])
    t.equal(await again.markers('a', 0).read(), flush === 'os' ? 'maybe' : undefined)
  })
}

t.test('a log that is just to begin anew is there', async t => {
  const { disk, logs } = await damagedLog(members(1, 2, 3))
  const directory = logs.directory('a', 0)
  await noteRestart(disk, directory, { offset: 500 as Offset, previousTerm: 3 as Term, states: new Uint8Array(0) })
  await removeAllSegments(disk, directory)
  t.ok(await logs.exists('a', 0))
  t.notOk(await logs.exists('a', 1))
})

t.test('a log that is gone is surely lost, also where it was only doubted before', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const logs = logsOn(disk)
  const store = await HardStateStore.open(disk, '/d/meta')
  await new Promise(resolve => {
    store.save('a-0', { term: 1 as Term, vote: 1 }, resolve)
  })
  await logs.markers('a', 0).write('maybe')
  await made(t, disk, logs, { initial: members(1, 2, 3), voters: members(1, 2, 3) })
  t.equal(await logs.markers('a', 0).read(), 'surely')
})

t.test('an only replica starts over only once its log was given up', async t => {
  const { disk, logs } = await damagedLog(members(1, 2, 3))
  const spec = { initial: members(1, 2, 3), voters: members(1) }
  const accepted: boolean[] = []
  await made(t, disk, logs, spec, true, acceptsLoss => accepted.push(acceptsLoss()))
  await disk.removeFolder('/d/topics/a-0.damaged')
  await made(t, disk, logs, spec, true, acceptsLoss => accepted.push(acceptsLoss()))
  await logs.markers('a', 0).writeVerdict('givenUp')
  await made(t, disk, logs, spec, true, acceptsLoss => accepted.push(acceptsLoss()))
  t.same(accepted, [false, false, true])
})

async function vote (disk: FaultyDisk): Promise<void> {
  const store = await HardStateStore.open(disk, '/d/meta')
  await new Promise(resolve => {
    store.save('a-0', { term: 1 as Term, vote: 1 }, resolve)
  })
}

t.test('a replica whose other voters have left for good neither cuts its log nor waits for a repair', async t => {
  const batch = batchOf(1, 100)
  const places = { 'a committed record': 70, 'the last term': batch.length + 15 }
  for (const [name, position] of Object.entries(places)) {
    for (const voters of [members(1), members(1, 2, 3)]) {
      const running = new FaultyDisk({ random: seededRandom(1) })
      const directory = logsOn(running).directory('a', 0)
      const host = await LogHost.open({ directory, disk: running, bootId: 'b', config: { flush: 'always' } })
      await vote(running)
      host.append(batch, 1)
      await host.flush()
      host.log.advanceHighWatermark(1 as Offset)
      host.log.checkpoint(host)
      await host.rest()
      host.append(batch, 1)
      await host.flush()
      const disk = running.kill()
      disk.decay(segmentPath(directory, 0 as Offset, 'log'), position, 64)
      const told = await made(t, disk, logsOn(disk), { initial: members(1, 2, 3), voters })
      t.same(told, [voters.length > 1 ? 'made' : 'partition quarantined: its log is damaged'], name)
    }
  }
})

t.test("a single broker's log is quarantined until it is given up, and its files then stay", async t => {
  for (const isMissing of [true, false]) {
    const { disk, logs } = await damagedLog(members(1))
    const make = async (): Promise<string[]> =>
      await made(t, disk, logs, { initial: members(1), voters: members(1) }, true, undefined, true)
    await vote(disk)
    if (isMissing) await disk.removeFolder('/d/topics/a-0')
    for (const start of ['first', 'second']) {
      t.match(await make(), [isMissing ? /is missing; put its folder back/ : /is damaged/], start)
    }
    if (isMissing) t.has(logged, { folder: '/d/topics/a-0' })
    await logs.markers('a', 0).writeVerdict('givenUp')
    t.same(await make(), ['made'])
    t.equal(logged.kept, isMissing ? undefined : '/d/topics/a-0.damaged')
    t.same((await disk.list('/d/topics')).toSorted(), isMissing ? ['a-0'] : ['a-0', 'a-0.damaged'])
  }
})

for (const flush of ['always', 'os'] as const) {
  t.test(`a replica keeps the committed entries that its leader lacks, under ${flush}`, async t => {
    const disk = new FaultyDisk()
    const logs = logsOn(disk)
    const spec = { initial: members(1, 2, 3), voters: members(1, 2, 3), config: { 'ringmq.flush': flush } }
    const markers = logs.markers('a', 0)
    await made(t, disk, logs, spec)
    await vote(disk)
    await markers.writeVerdict('diverged')
    if (flush === 'always') {
      for (const start of ['first', 'second']) t.match(await made(t, disk, logs, spec), [/quarantined.*lacks/], start)
      await markers.writeVerdict('givenUp')
      t.same(await made(t, disk, logs, spec), ['made'])
    } else t.match(await made(t, disk, logs, spec), [/set a log aside/, 'made'])
    t.equal(await markers.read(), 'surely')
    for (const loss of ['that loss', 'a later doubt']) {
      await new Promise(resolve => {
        markers.over.run(resolve)
      })
      t.same((await disk.list('/d/topics')).toSorted(), ['a-0', 'a-0.damaged'], `after ${loss}`)
      await markers.write('maybe')
    }
  })
}

t.test('the reason for an earlier verdict, which version 0.7.0 does not remove, does not change a later one', async t => {
  const markers = (await damagedLog(members(1, 2, 3))).logs.markers('a', 0)
  for (const verdict of ['givenUp', 'diverged', 'discarded'] as const) {
    await markers.writeVerdict(verdict)
    t.equal(await markers.readVerdict(), verdict)
    await markers.removeVerdict()
  }
})

t.test('a replica that has lost its snapshots does not go back to the first voters of its group', async t => {
  const disk = new FaultyDisk()
  const logs = logsOn(disk)
  const host = await LogHost.open({ directory: logs.directory('a', 0), disk, config: { segmentBytesMax: 100 } })
  for (let count = 0; count < 3; count++) host.append(batchOf(1, 100))
  await host.flush()
  host.log.deleteBefore(2 as Offset, host)
  await host.waitFor('start-moved')
  await host.log.close()
  t.match(await made(t, disk, logs, { initial: members(1), voters: members(1, 2, 3) }), [/quarantined/])
  t.same(await made(t, disk, logs, { initial: members(1, 2, 3), voters: members(3, 2, 1) }), ['made'])
})

t.test('an id from another broker cannot name a folder outside that of the topics', async t => {
  const logs = logsOn(new FaultyDisk())
  for (const id of ['../../outside', '..\\outside']) {
    const state = new ReplicaState(votersOnly([]), new PartitionState())
    for (
      const work of [() => logs.open(id, 0, {} as never, state), () => logs.remove(id, [0]), () => logs.giveUp(id, 0)]
    ) {
      await t.rejects(work() as Promise<unknown>, /lies in the folder of topics/)
    }
  }
})
