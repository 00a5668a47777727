/** The journal's policy, format and damage. The walk in test/sim/models/journal-model.ts covers faults. */
import t, { type Test } from 'tap'
import { scanFile } from '../../../src/storage/log/recovery/scan.ts'
import { Scrubber } from '../../../src/storage/log/recovery/scrub.ts'
import { createShares, fairShare, type Share, wholeShare } from '../../../src/base/fair-share.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { readChecked, writeChecked } from '../../../src/storage/disk/checked-file.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import type { Disk } from '../../../src/storage/disk/disk.ts'
import { blockBytes, RecordBuilder, recordsOf } from '../../../src/storage/log/journal/journal-format.ts'
import { type FindGroups, JournalIndexes } from '../../../src/storage/log/journal/journal-indexes.ts'
import { journalTuning, ThreadJournals } from '../../../src/storage/log/journal/thread-journals.ts'
import { readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { paddingTuning } from '../../../src/storage/log/writing/padding.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { adjust } from '../../sim/undo.ts'
import { stored } from './compaction-kit.ts'
import { batchOf, LogHost } from './kit.ts'

const identity = '/d/meta/identity'
const stoppedClock = { monotonicMs: () => 0, wallMs: () => 0 }
const turn = async (): Promise<void> => await new Promise(resolve => setImmediate(resolve))

/** A data folder with four logs on one thread. Its disk completes all work before the next turn of the loop. */
class Folder {
  disk = new FaultyDisk({ random: seededRandom(1), keepsFailedExtents: true })
  journals!: ThreadJournals
  hosts: LogHost[] = []
  resources = { threads: 1, burstFactor: 1, share: wholeShare, copiesOnWrite: async () => false }
  readonly records: number[] = []
  readonly pool = new BlockPool(1 << 20, 4096)
  #run = 0
  #boots = 0

  static async open (
    t: Test,
    resources: Partial<Folder['resources']> = {},
    tuning: Partial<typeof journalTuning> = {}
  ): Promise<Folder> {
    t.teardown(adjust(journalTuning, { fileBytes: 16_384, ...tuning }))
    const folder = new Folder()
    Object.assign(folder.resources, resources)
    await folder.openDirectory()
    folder.start()
    for (let i = 0; i < 4; i++) folder.hosts.push(await folder.openLog(i))
    return folder
  }

  async openDirectory (): Promise<DataDirectory> {
    return await DataDirectory.open({ path: '/d', disk: this.disk, random: seededRandom(1), lock: false })
  }

  start (findGroups?: FindGroups): void {
    this.journals = new ThreadJournals({
      disk: this.disk,
      dataDir: '/d',
      run: ++this.#run,
      thread: 0,
      ...this.resources,
      random: seededRandom(this.#run),
      findGroups,
      onRecord: groups => this.records.push(groups),
      onFailure: () => {}
    })
  }

  async openLog (index: number): Promise<LogHost> {
    const { disk, journals, pool } = this
    const bootId = `boot-${this.#boots}`
    return await LogHost.open({ directory: `/d/topics/a-${index}`, disk, journals, pool, bootId, clock: stoppedClock })
  }

  /** Appends one batch to each log in the same turn, `rounds` times. */
  async write (rounds: number, bytes = 100): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      for (const host of this.hosts) host.append(batchOf(1, bytes))
      await Promise.all(this.hosts.map(async host => await host.flush()))
      await turn()
    }
  }

  async tick (seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) {
      this.journals.tick()
      await turn()
      for (const host of this.hosts) host.drain()
    }
  }

  kill (): void {
    this.disk = this.disk.kill()
    this.hosts = []
    this.start()
  }

  losePower (): void {
    this.#boots++
    this.disk = this.disk.crash()
    this.hosts = []
    this.start()
  }

  /** How many bytes of a log's durable batches its file lacks. Each batch ends with one zero. */
  deferredBytes (index: number): number {
    const file = this.disk.peek(this.files('.log')[index]!)
    return this.hosts[index]!.log.bytes - file.findLastIndex(byte => byte !== 0) - 2
  }

  get journalSizes (): number[] {
    return this.files('journal-').map(path => this.disk.sizes.get(path)!)
  }

  files (part: string): string[] {
    return [...this.disk.sizes.keys()].filter(path => path.includes(part)).sort()
  }
}

t.test('logs that reopen on different threads share one scan of their journal', async t => {
  const folder = await Folder.open(t)
  await folder.write(40)
  folder.losePower()
  const { disk } = folder
  const scanned: string[] = []
  const watched = {
    list: async path => await disk.list(path),
    open: async (path, mode) => {
      scanned.push(path)
      return await disk.open(path, mode)
    }
  } as Disk
  const indexes = new JournalIndexes(watched, '/d/meta')
  for (let index = 0; index < 4; index++) {
    folder.start(indexes.find)
    t.equal((await folder.openLog(index)).log.durableEndOffset, 40)
  }
  t.same(scanned.sort(), folder.files('journal-'))
})

t.test('logs that sync together share one synced write, and a clean stop leaves no journal', async t => {
  const folder = await Folder.open(t)
  await folder.write(40)
  t.equal(folder.records.at(-1), 4)
  t.ok(folder.hosts.every(({ log }) => log.syncedEndOffset < 40 && log.durableEndOffset === 40))
  await folder.tick(2 * journalTuning.idleTicks)
  t.ok(folder.hosts.every(({ log }) => log.syncedEndOffset === 40), 'idle logs are synced')
  for (const { log } of folder.hosts) await log.close()
  await folder.journals.close()
  t.same([...folder.files('journal-'), ...folder.files('.ticket')], [])
  t.equal(folder.disk.descriptors.size, 0)
})

t.test('logs stay in the journal through a lull, and one that goes on writing alone leaves it', async t => {
  const folder = await Folder.open(t, {}, { fileBytes: 1 << 20 })
  const writeAlone = async (host: LogHost): Promise<void> => {
    host.append(batchOf(1, 100))
    await host.flush()
    await turn()
  }
  await folder.write(40)
  folder.records.length = 0
  for (let round = 0; round < 6; round++) for (const host of folder.hosts) await writeAlone(host)
  t.same(folder.records, Array(24).fill(1))
  for (let round = 0; round < 10; round++) await writeAlone(folder.hosts[0]!)
  t.equal(folder.hosts[0]!.log.syncedEndOffset, 56)
  folder.losePower()
  for (let i = 0; i < 4; i++) t.equal((await folder.openLog(i)).log.durableEndOffset, i === 0 ? 56 : 46)
})

const unitBatches = 8
const busyRounds = 4.5 * unitBatches
const busyBytes = 100

/** Returns a folder whose logs have passed their preallocated zeros, and are in the middle of a padded unit. */
async function busyFolder (t: Test, copiesOnWrite = false): Promise<Folder> {
  const folder = await Folder.open(t, { copiesOnWrite: async () => copiesOnWrite }, { fileBytes: 256 << 10 })
  const unitBytes = unitBatches * batchOf(1, busyBytes).length
  t.teardown(adjust(paddingTuning, { unitBytes }))
  for (const { log } of folder.hosts) log.configure({ ...log.config, segmentBytesMax: 3 * unitBytes })
  await folder.write(3 * unitBatches, busyBytes)
  for (const { log } of folder.hosts) log.configure({ ...log.config, segmentBytesMax: 1 << 20 })
  await folder.write(busyRounds - 3 * unitBatches, busyBytes)
  if (!copiesOnWrite) t.ok(folder.deferredBytes(0) > 0, 'the file lacks acknowledged batches')
  return folder
}

t.test('nothing is deferred where overwriting zeros needs new space', async t => {
  const folder = await busyFolder(t, true)
  t.ok(folder.hosts[0]!.log.isJournaled)
  t.equal(folder.deferredBytes(0), 0)
})

t.test('a busy journaled log writes to its segment twice for each padded unit', async t => {
  const folder = await busyFolder(t)
  const [segment] = folder.files('.log')
  let writes = 0
  folder.disk.fault = (operation, path) => {
    if (operation === 'write' && path === segment) writes++
    return undefined
  }
  await folder.write(3 * unitBatches, busyBytes)
  t.equal(writes, 3 * 2)
})

/** Returns a folder whose logs reserve space for eight groups at a time, and are in the middle of such a piece. */
async function floodedFolder (t: Test): Promise<Folder> {
  const batchBytes = batchOf(1, busyBytes).length
  const tuning = { fileBytes: 256 << 10, deferredGroupBytes: 1, reservedBytes: unitBatches * batchBytes }
  const folder = await Folder.open(t, {}, tuning)
  for (const { log } of folder.hosts) log.configure({ ...log.config, segmentBytesMax: 3 * tuning.reservedBytes })
  await folder.write(3 * unitBatches, busyBytes)
  for (const { log } of folder.hosts) log.configure({ ...log.config, segmentBytesMax: 1 << 20 })
  await folder.write(busyRounds - 3 * unitBatches, busyBytes)
  t.ok(folder.deferredBytes(0) > batchBytes, 'the file lacks several acknowledged batches')
  return folder
}

for (const ending of ['kill', 'losePower'] as const) {
  t.test(`large groups wait in reserved space, and survive: ${ending}`, async t => {
    const folder = await floodedFolder(t)
    folder[ending]()
    t.equal((await stored(await folder.openLog(0), folder.disk)).length, busyRounds)
  })
}

t.test('a full disk has no space to reserve: it rejects that large group, and keeps the earlier ones', async t => {
  const folder = await floodedFolder(t)
  const host = folder.hosts[0]!
  folder.disk.capacity = folder.disk.usedBytes
  let accepted = busyRounds
  for (; host.log.rejection === undefined; accepted++) {
    host.append(batchOf(1, busyBytes))
    host.log.flush(host)
    await host.rest()
  }
  t.same([host.log.rejection, (await stored(host, folder.disk)).length], ['full', accepted - 1])
})

const needsOfFile: Readonly<Record<string, (host: LogHost, folder: Folder) => unknown>> = {
  'a read, even from memory': ({ log }) => log.read(busyRounds - 1 as Offset, 1, log.logEndOffset),
  'a search by time': ({ log }) => log.timestampPlan(0, log.logEndOffset),
  'a search for the visible end': ({ log }) => log.findVisibleEnd(log.logEndOffset),
  'a checkpoint': host => host.log.checkpoint(host),
  'a sync': host => host.log.maintain(0, host, true),
  'the loss of their blocks': (_, { pool }) => {
    for (let i = 0; i < (1 << 20) / pool.blockBytes; i++) pool.take({ blockLost: () => {} })
  },
  'a close': ({ log }) => log.close()
}
for (const [name, need] of Object.entries(needsOfFile)) {
  t.test(`deferred groups are written before ${name}`, async t => {
    const folder = await busyFolder(t)
    const host = folder.hosts[0]!
    await need(host, folder)
    await host.rest()
    t.equal(folder.deferredBytes(0), 0)
  })
}

t.test('the background check does not take the deferred groups of a segment that has just ended for damage', async t => {
  const folder = await busyFolder(t)
  const host = folder.hosts[0]!
  const { log } = host
  const count = log.segments.length
  log.configure({ ...log.config, segmentBytesMax: log.segments.at(-1)!.size })
  host.append(batchOf(1, busyBytes))
  t.equal(log.segments.length, count + 1)
  const scrubber = new Scrubber()
  for (let request = scrubber.next(log); request !== undefined; request = scrubber.next(log)) {
    t.equal(scrubber.done(request, await scanFile(folder.disk, request)), undefined)
  }
})

for (const [name, ending] of [['a kill', 'kill'], ['a power loss', 'losePower']] as const) {
  t.test(`deferred groups survive ${name}`, async t => {
    const folder = await busyFolder(t)
    folder[ending]()
    t.equal((await stored(await folder.openLog(0), folder.disk)).length, busyRounds)
  })
}

t.test('a full disk rejects only the group that needs more space, and the deferred ones stay readable', async t => {
  const folder = await busyFolder(t)
  const host = folder.hosts[0]!
  folder.disk.capacity = folder.disk.usedBytes
  await folder.write(5 * unitBatches - busyRounds, busyBytes)
  host.append(batchOf(1, busyBytes))
  host.log.flush(host)
  await host.rest()
  t.equal(host.log.rejection, 'full')
  t.equal((await stored(host, folder.disk)).length, 5 * unitBatches)
})

t.test('after a deferred write fails, nothing is read until the journal has restored its groups', async t => {
  const folder = await busyFolder(t)
  const host = folder.hosts[0]!
  folder.disk.fault = operation => operation === 'write' ? 'EIO' : undefined
  await t.rejects(stored(host, folder.disk), { code: 'EIO' })
  folder.disk.fault = undefined
  await t.rejects(stored(host, folder.disk), { code: 'EIO' }, 'also once the disk works again')
  await host.waitFor('broken')
  await host.log.close()
  folder.losePower()
  t.equal((await stored(await folder.openLog(0), folder.disk)).length, busyRounds)
})

const checkpoints: Readonly<Record<string, (host: LogHost, t: Test) => unknown>> = {
  'in the pool': host => host.log.checkpoint(host),
  'on the thread': ({ log }, t) => t.ok(log.tryQuickCheckpoint({ effect: effect => effect.run(() => {}) }, 0)),
  'for a new log start': host => host.log.deleteBefore(1 as Offset, host)
}
for (const [name, checkpoint] of Object.entries(checkpoints)) {
  t.test(`a checkpoint ${name} does not cover a deferred write that fails`, async t => {
    const folder = await busyFolder(t)
    const host = folder.hosts[0]!
    host.log.checkpoint(host)
    await host.rest()
    await folder.write(1, busyBytes)
    folder.disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log') ? 'EIO' : undefined
    checkpoint(host, t)
    await host.waitFor('broken')
    await turn()
    t.equal((await readCheckpoint(folder.disk, host.log.directory, 0))?.state.written.offset, busyRounds)
    folder.disk.fault = undefined
    folder.kill()
    t.equal((await stored(await folder.openLog(0), folder.disk)).length, busyRounds + 1)
  })
}

t.test('deferred groups are replayed on a full disk after a kill', async t => {
  const folder = await busyFolder(t)
  folder.kill()
  folder.disk.capacity = folder.disk.usedBytes
  t.equal((await stored(await folder.openLog(0), folder.disk)).length, busyRounds)
})

t.test('a journal that is missing after a kill restores the deferred groups once it is put back', async t => {
  const folder = await busyFolder(t)
  folder.kill()
  const paths = folder.files('journal-')
  for (const path of paths) await folder.disk.rename(path, `${path}.aside`)
  await t.rejects(folder.openLog(0), /is missing from .*; put back any files/)
  for (const path of paths) await folder.disk.rename(`${path}.aside`, path)
  folder.kill()
  t.equal((await stored(await folder.openLog(0), folder.disk)).length, busyRounds)
})

for (const [name, age, kept] of [['written', unitBatches, busyRounds], ['deferred', 2, busyRounds - 2]] as const) {
  t.test(`after a kill and a lost record of a ${name} group, deleting the dirty marker leaves ${kept} batches`, async t => {
    const folder = await busyFolder(t)
    folder.kill()
    const [journal] = folder.files('journal-')
    const at = (folder.records.length - age) * blockBytes
    folder.disk.poke(journal!, folder.disk.peek(journal!).fill(0, at, at + blockBytes))
    await t.rejects(folder.openLog(0), /has lost records/)
    await folder.disk.remove(folder.files('.ticket')[0]!)
    t.equal((await stored(await folder.openLog(0), folder.disk)).length, kept)
  })
}

/** Four batches of `burstBytes` make a record that fills a file. */
const burstTuning = { recordBytes: 4096, groupBytes: 1024, burstRecordsMax: 4, crowdLogsMin: 4 }
const burstBytes = 3500

for (const calmRounds of [0, 30]) {
  t.test(`a burst grows records and files, and survives a power loss ${calmRounds} small records later`, async t => {
    const folder = await Folder.open(t, { burstFactor: 4 }, burstTuning)
    await folder.write(40)
    t.same(folder.journalSizes, Array(4).fill(16_384), 'small records grow no file')
    folder.records.length = 0
    await folder.write(30, burstBytes)
    t.same(folder.records, Array(30).fill(4), 'the journal takes every group')
    await folder.write(calmRounds)
    t.same(folder.journalSizes, Array(4).fill(calmRounds === 0 ? 65_536 : 16_384))
    folder.losePower()
    for (let i = 0; i < 4; i++) t.equal((await stored(await folder.openLog(i), folder.disk)).length, 70 + calmRounds)
  })
}

/** Returns the shares of 16 threads, of which the last `busy` ones have a journal. */
function journalShares (busy: number): Share[] {
  const shared = createShares(16)
  const shares = Array.from({ length: 16 }, (_, thread) => fairShare(shared, 'journal-files', thread))
  for (const share of shares.slice(16 - busy)) share(16, 4)
  return shares
}

t.test('the only journal of many threads grows, and leaves its share to the others when it ends', async t => {
  const [share, other] = journalShares(0)
  const folder = await Folder.open(t, { burstFactor: 4, threads: 16, share: share! }, burstTuning)
  await folder.write(40)
  await folder.write(30, burstBytes)
  t.same(folder.journalSizes, Array(4).fill(65_536))
  t.equal(other!(16, 0), 12)
  await folder.tick(journalTuning.unusedTicks + 5)
  t.equal(other!(16, 0), 16)
})

const shortages = { memory: { burstFactor: 1 }, 'other journals': { share: journalShares(15)[0]! }, space: {} }
for (const [name, resources] of Object.entries(shortages)) {
  t.test(`the growth of files is limited by ${name}`, async t => {
    const folder = await Folder.open(t, { burstFactor: 4, ...resources }, { burstRecordsMax: 4 })
    await folder.write(40)
    if (name === 'space') folder.disk.capacity = folder.disk.usedBytes + 250_000
    await folder.tick(journalTuning.idleTicks)
    folder.records.length = 0
    await folder.write(8, burstBytes)
    t.same(folder.records, Array(8).fill(4))
    t.same(folder.journalSizes, Array(4).fill(16_384))
  })
}

t.test('logs share their sync for all five batches that a Java client has in flight', async t => {
  const folder = await Folder.open(t, {}, { fileBytes: 1 << 20 })
  await folder.write(24)
  folder.records.length = 0
  for (const host of folder.hosts) for (let i = 0; i < 5; i++) host.append(batchOf(1, 16_300))
  await Promise.all(folder.hosts.map(async host => await host.flush()))
  t.same(folder.records, [4])
})

t.test('the large groups of a few logs are not written twice', async t => {
  const folder = await Folder.open(t, { burstFactor: 4 }, { ...burstTuning, crowdLogsMin: 5 })
  await folder.write(40)
  folder.records.length = 0
  await folder.write(5, burstBytes)
  t.same(folder.records, [])
})

t.test('the memory of a large record is freed once it has been written and is no longer used', async t => {
  const builder = new RecordBuilder(1 << 20)
  builder.add(1, [new Uint8Array(500_000).fill(1)], 500_000, 0)
  const record = builder.finish(1, 0, 0)
  for (let i = 0; i < 2; i++) builder.trim()
  t.equal([...recordsOf(record, 1, 0)].length, 1)
  builder.clear()
  builder.trim()
  t.ok(record.buffer.byteLength > 500_000)
  builder.trim()
  t.equal(record.buffer.byteLength, 4096)
})

for (const ending of ['close', 'kill']) {
  t.test(`replay after a failed sync does not write into the blocks that failed: ${ending}`, async t => {
    const folder = await Folder.open(t)
    // The journaled groups must lie beyond the preallocated zeros.
    for (const { log } of folder.hosts) log.configure({ ...log.config, segmentBytesMax: 4096 })
    await folder.write(20)
    for (const { log } of folder.hosts) log.configure({ ...log.config, segmentBytesMax: 1 << 20 })
    await folder.write(20)
    t.ok(folder.disk.failWriteback())
    await folder.tick(2 * journalTuning.idleTicks + 1)
    if (ending === 'close') { for (const { log } of folder.hosts) await log.close() }
    folder.kill()
    for (let i = 0; i < 4; i++) await folder.openLog(i)
    folder.losePower()
    for (let i = 0; i < 4; i++) t.equal((await stored(await folder.openLog(i), folder.disk)).length, 40)
  })
}

for (const reason of ['could not remove its dirty marker', 'is still open'] as const) {
  t.test(`a stop keeps the journal of a log that ${reason}`, async t => {
    const folder = await Folder.open(t)
    await folder.write(40)
    const [marker] = folder.files('.ticket')
    folder.disk.fault = (_operation, path) => path === marker ? 'EIO' : undefined
    for (const { log } of folder.hosts.slice(reason === 'is still open' ? 1 : 0)) await log.close()
    await folder.journals.close()
    t.same(folder.files('.ticket'), [marker])
    t.not(folder.files('journal-').length, 0)
    folder.disk.fault = undefined
    folder.losePower()
    for (let i = 0; i < 4; i++) t.equal((await stored(await folder.openLog(i), folder.disk)).length, 40)
  })
}

const withoutJournal: Readonly<Record<string, (folder: Folder) => void>> = {
  'for two logs': folder => folder.hosts.splice(2),
  'on a nearly full disk': folder => {
    folder.disk.capacity = 100_000
  }
}
for (const [name, prepare] of Object.entries(withoutJournal)) {
  t.test(`there is no journal ${name}`, async t => {
    const folder = await Folder.open(t)
    for (const { log } of folder.hosts) log.configure({ ...log.config, segmentBytesMax: 8192 })
    prepare(folder)
    await folder.write(40)
    t.same(folder.files('journal-'), [])
    t.ok(await readChecked(folder.disk, identity, 1), 'earlier versions can read the identity')
  })
}

t.test('earlier versions cannot read the identity of a folder that has had a journal', async t => {
  const folder = await Folder.open(t)
  const directory = await folder.openDirectory()
  await folder.write(20)
  t.equal(await readChecked(folder.disk, identity, 2), undefined)
  await directory.identify('cluster', 1)
  t.equal(await readChecked(folder.disk, identity, 2), undefined, 'also after a change')
  t.same((await folder.openDirectory()).identity, directory.identity)
  await writeChecked(folder.disk, identity, 4, new Uint8Array(1))
  await t.rejects(folder.openDirectory(), /a newer version of RingMQ has used \/d/)
})

t.test('a journal stays while it is used, is deleted after an unused minute, and returns at once', async t => {
  const folder = await Folder.open(t)
  await folder.write(30)
  for (let i = 0; i < 3; i++) {
    await folder.tick(journalTuning.unusedTicks - 1)
    t.equal(folder.files('.ticket').length, 4)
    await folder.write(1)
  }
  await folder.tick(journalTuning.unusedTicks + 3)
  t.same([...folder.files('journal-'), ...folder.files('.ticket')], [])
  await folder.write(40)
  t.equal(folder.files('.ticket').length, 4)
  folder.losePower()
  t.equal((await folder.openLog(0)).log.logEndOffset, 73)
})

t.test('a failed journal is replaced after a pause, and no group is rejected', async t => {
  const folder = await Folder.open(t)
  await folder.write(30)
  await folder.tick(journalTuning.retryTicks)
  const failed = folder.files('journal-')
  folder.disk.fault = (operation, path) => operation === 'sync' && failed.includes(path) ? 'EIO' : undefined
  await folder.write(5)
  t.same(folder.files('.ticket'), [])
  await folder.tick(journalTuning.retryTicks - 1)
  await folder.write(40)
  t.same(folder.files('journal-'), [])
  await folder.tick(1)
  await folder.write(40)
  t.equal(folder.files('.ticket').length, 4)
  t.notOk(folder.hosts.some(({ events }) => events.includes('cut')))
})

const damages: Readonly<Record<string, (disk: FaultyDisk, files: string[]) => Promise<unknown>>> = {
  'a missing journal': async (disk, files) => await Promise.all(files.map(async path => await disk.remove(path))),
  'a missing oldest file': async (disk, files) => await disk.remove(files[0]!),
  'a missing file in the middle': async (disk, files) => await disk.remove(files[1]!),
  'a damaged first record': async (disk, files) => disk.poke(files[0]!, disk.peek(files[0]!).fill(7, 50, 51)),
  'a damaged last record of a file': async (disk, files) => disk.poke(files[0]!, disk.peek(files[0]!).fill(0, 12_288))
}
for (const [name, damage] of Object.entries(damages)) {
  t.test(`${name} is damage until the dirty marker is deleted`, async t => {
    const folder = await Folder.open(t)
    await folder.write(40)
    folder.losePower()
    await damage(folder.disk, folder.files('journal-'))
    const [marker] = folder.files('.ticket')
    for (let i = 0; i < 2; i++) await t.rejects(folder.openLog(0), new RegExp(`damaged: .*delete ${marker}`))
    await folder.disk.remove(marker!)
    await t.resolves(folder.openLog(0))
  })
}

t.test('an older copy of a segment is damage, not a shorter log', async t => {
  const folder = await Folder.open(t)
  await folder.write(60)
  folder.losePower()
  const [segment] = folder.files('.log')
  folder.disk.poke(segment!, folder.disk.peek(segment!).subarray(0, batchOf(1, 100).length))
  await t.rejects(folder.openLog(0), /the segment ends at \d+, but its journal continues at/)
})

t.test('if a replay fails, only that log waits, and its journal is kept', async t => {
  const folder = await Folder.open(t)
  await folder.write(40)
  folder.losePower()
  folder.disk.fault = (operation, path) => operation === 'write' && path.includes('a-0') ? 'ENOSPC' : undefined
  await t.rejects(folder.openLog(0), { code: 'ENOSPC' })
  for (let i = 1; i < 4; i++) t.equal((await folder.openLog(i)).log.logEndOffset, 40)
  await folder.tick(20)
  folder.disk.fault = undefined
  t.equal((await folder.openLog(0)).log.logEndOffset, 40)
  await folder.tick(20)
  t.same(folder.files('journal-'), [])
})

t.test('the bytes of a record', async t => {
  const builder = new RecordBuilder(4096)
  t.ok(builder.add(5, [Uint8Array.of(1, 2), Uint8Array.of(3)], 3, 1024))
  t.notOk(builder.add(6, [new Uint8Array(4096)], 4096, 0))
  const record = builder.finish(0xaabbccdd, 9, 2)
  const fields = ['53afd496', '0000002b', 'aabbccdd', '00000009', '4000000000000000']
  const group = ['00000005', '00000003', '4090000000000000', '010203']
  t.equal(Buffer.from(record).toString('hex'), [...fields, ...group].join('').padEnd(2 * 4096, '0'))
  t.same(
    [...recordsOf(record, 0xaabbccdd, 9)],
    [{ at: 0, number: 2, groups: [{ markerNumber: 5, at: 40, bytes: 3, position: 1024 }] }]
  )
  t.same([...recordsOf(record, 0xaabbccdd, 13)], [], 'a reused file has no records')
})
