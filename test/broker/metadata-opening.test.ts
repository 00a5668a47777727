/** Opening the metadata log: the state from its snapshots and later entries, and the detection of damage. */
import { join } from 'node:path'
import t from 'tap'
import { Metadata } from '../../src/actors/controller/metadata/metadata.ts'
import type { MetadataRecord } from '../../src/actors/controller/metadata/record.ts'
import { metadataTopicId } from '../../src/actors/controller/options.ts'
import { LogEntries } from '../../src/replication/replica/log-entries.ts'
import { ReplicaState, type DerivedState } from '../../src/replication/replica/replica-state.ts'
import type { MemberId, Offset, Term } from '../../src/base/ids.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { HardStateStore } from '../../src/storage/disk/hard-state-store.ts'
import { type MetadataOpening, openMetadata, type OpenedMetadata } from '../../src/broker/reactor/metadata-opening.ts'
import { type ControllerDependencies, openController } from '../../src/broker/reactor/control-actors.ts'
import { featureRange, newLevel } from '../../src/protocol/domain/versions.ts'
import { votersOnly } from '../../src/replication/raft/configuration.ts'
import { ReactorLogs, type ReactorLogsOptions } from '../../src/broker/partitions/reactor-logs.ts'
import { FaultyDisk } from '../storage/disk/faulty-disk.ts'
import { batchOf, created, founders, registration, topicId } from '../actors/controller/records.ts'
import { LogHost } from '../storage/log/kit.ts'

const quiet = { info: () => {}, warn: () => {}, error: () => {} }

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

/** Thirty topics, snapshots at ten and twenty, and files from somewhere below ten on. */
async function written (
  { first = [], last = [] }: { first?: readonly MetadataRecord[], last?: readonly MetadataRecord[] } = {}
): Promise<{ disk: FaultyDisk, logs: ReactorLogs, folder: string }> {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const logs = logsOn(disk)
  const folder = logs.directory(metadataTopicId, 0)
  const entries = new LogEntries<MetadataRecord, Metadata>(new Metadata(founders(1)))
  const state = new ReplicaState(votersOnly([1 as MemberId]), entries)
  const host = await LogHost.open({
    directory: folder,
    disk,
    bootId: 'b',
    config: { flush: 'always', segmentBytesMax: 600 },
    replay: state.replay()
  })
  const put = async (record: MetadataRecord): Promise<void> => {
    host.append(batchOf([record]))
    await host.flush()
    entries.add({ endOffset: host.log.logEndOffset, entries: () => [record], decided: [] })
    entries.commit(host.log.logEndOffset)
  }
  for (const record of first) await put(record)
  for (let number = 1; number <= 30; number++) {
    await put(created(number, [[1]]))
    if (number % 10 === 0 && number < 30) {
      host.log.checkpoint(host, { offset: entries.appliedEnd, bytes: state.snapshot(entries.appliedEnd) })
      await host.settle(() => host.log.snapshotOffset === entries.appliedEnd)
    }
  }
  for (const record of last) await put(record)
  host.log.deleteBefore(10 as Offset, host)
  await host.waitFor('start-moved')
  await host.log.close()
  return { disk, logs, folder }
}

async function opened (logs: ReactorLogs, peers: readonly unknown[] = [], onLoss = () => {}): Promise<OpenedMetadata> {
  const opening = {
    config: { logSegmentBytes: 1 << 20, logIndexIntervalBytes: 4096 },
    membership: { metadataInitialVoters: founders(1), peers },
    registration: registration(1),
    logs,
    replicas: { state: (voters: MemberId[], owner: DerivedState) => new ReplicaState(votersOnly(voters), owner) },
    logger: quiet,
    onLoss
  }
  return await openMetadata(opening as unknown as MetadataOpening)
}

async function damage (disk: FaultyDisk, folder: string, offset: number): Promise<void> {
  const file = await disk.open(join(folder, `${String(offset).padStart(20, '0')}.snapshot`), 'write')
  await file.truncate(20)
  await file.close()
}

t.test('the newest snapshot, and what follows it', async t => {
  const { logs } = await written()
  const { entries, log } = await opened(logs)
  t.ok(log.firstOffset > 0 && log.firstOffset <= 10)
  t.equal(entries.appliedEnd, 20)
  t.equal(entries.machine.state.topics.size, 20)
  t.equal(entries.uncommittedCount, 10)
  entries.commit(21 as Offset)
  t.equal(entries.appliedEnd, 21)
  await log.close()
})

t.test('one that is damaged is passed over', async t => {
  const { disk, logs, folder } = await written()
  await damage(disk, folder, 20)
  const { entries, log } = await opened(logs)
  t.equal(entries.appliedEnd, 10)
  t.equal(entries.uncommittedCount, 20)
  await log.close()
})

t.test('without any the log says too little: it is damaged', async t => {
  const { disk, logs, folder } = await written()
  await damage(disk, folder, 20)
  await damage(disk, folder, 10)
  await t.rejects(opened(logs), {
    name: 'Unstartable',
    message: /damaged: the snapshots of the entries before its start are missing or damaged/
  })
  const partitions = [3, 12].map(partition => logs.directory(topicId(7), partition))
  for (const directory of partitions) await disk.makeFolder(directory)
  let losses = 0
  const { entries, log, lostEnd } = await opened(logs, [{}], () => {
    losses++
  })
  t.equal(losses, 1, 'which raises an alert')
  t.equal(entries.appliedEnd, 0, 'it comes again from the others')
  t.same(lostEnd, { lastTerm: 1, endOffset: 30 }, 'and may vote for one that has as much')
  t.same(entries.machine.held(), [[topicId(7), [12, 3]]], 'who may hold them no more removes them')
  t.ok((await disk.list('/d/topics')).includes(`${metadataTopicId}-0.damaged`))
  await log.close()
})

for (const level of [newLevel - 1, newLevel]) {
  t.test(`a log with a damaged batch is ${level === newLevel ? 'kept' : 'replaced'} at level ${level}`, async t => {
    const { disk, logs, folder } = await written({ first: [{ kind: 'feature-finalized', level }] })
    const path = [...disk.sizes.keys()].filter(path => path.startsWith(folder) && path.endsWith('.log')).sort().at(-2)!
    disk.flip(path, 70)
    await t.rejects(opened(logs), { name: 'Unstartable' }, 'a single broker cannot repair it')
    const { entries, log } = await opened(logs, [{}])
    const loss = await logs.markers(metadataTopicId, 0).read()
    t.same(
      [entries.isStopped, log.damage.count, loss],
      level === newLevel ? [true, 1, undefined] : [false, 0, 'surely']
    )
    await log.close()
  })
}

t.test('a log that its replica has discarded comes again from the others', async t => {
  const { logs } = await written()
  const markers = logs.markers(metadataTopicId, 0)
  await new Promise(resolve => markers.condemn('discarded').run(resolve))
  const { log } = await opened(logs, [{}])
  t.same([log.logEndOffset, await markers.read(), await markers.readVerdict()], [0, 'surely', undefined])
  await log.close()
})

t.test('where others have it, a log that is gone comes again from them, and does not vote before', async t => {
  const { disk, logs, folder } = await written()
  const store = await HardStateStore.open(disk, '/d/meta')
  await new Promise(resolve => {
    store.save(`${metadataTopicId}-0`, { term: 3 as Term, vote: 1 }, resolve)
  })
  await disk.removeFolder(folder)
  await disk.makeFolder(logs.directory(topicId(7), 3))
  const { entries, log } = await opened(logs, [{}])
  t.equal(await logs.markers(metadataTopicId, 0).read(), 'surely')
  t.same(entries.machine.held(), [[topicId(7), [3]]])
  await log.close()
})

t.test('a single broker does not start without its log, and no broker with one that has diverged', async t => {
  const { disk, logs, folder } = await written()
  const store = await HardStateStore.open(disk, '/d/meta')
  await new Promise(resolve => {
    store.save(`${metadataTopicId}-0`, { term: 3 as Term, vote: 1 }, resolve)
  })
  await disk.removeFolder(folder)
  await t.rejects(opened(logs), { name: 'Unstartable', message: /is missing/ })
  t.same(await disk.list('/d/topics'), [])
  await logs.markers(metadataTopicId, 0).writeVerdict('diverged')
  await t.rejects(opened(logs, [{}]), { name: 'Unstartable', message: /lacks committed metadata/ })
})

t.test('a snapshot, or a record behind it, may say that this program is too old', async t => {
  const finalized: MetadataRecord = { kind: 'feature-finalized', level: 99 }
  for (const when of ['first', 'last']) {
    const { logs } = await written({ [when]: [finalized] })
    await t.rejects(opened(logs), { name: 'TooOld' }, when)
  }
})

t.test('a controller that is too old for its log asks the main thread to stop the broker', async t => {
  const { logs } = await written({ last: [{ kind: 'feature-finalized', level: featureRange.max + 1 }] })
  const requests: object[] = []
  const init = {
    config: { logSegmentBytes: 1 << 20, logIndexIntervalBytes: 4096 },
    membership: { metadataInitialVoters: founders(1), peers: [] },
    broker: {},
    listeners: []
  }
  const dependencies = {
    context: { init, askMain: async (request: object) => requests.push(request) },
    logs,
    replicas: { state: (voters: MemberId[], owner: DerivedState) => new ReplicaState(votersOnly(voters), owner) }
  }
  await t.rejects(openController(dependencies as unknown as ControllerDependencies), { name: 'Unstartable' })
  t.match(requests, [{ kind: 'report-removal', reason: /start a newer version/, isServing: true }])
})
