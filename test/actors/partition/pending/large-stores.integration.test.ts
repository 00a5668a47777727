/** The sequences of events of a store snapshot that is written in parts, or that moves to another thread. */
import t, { type Test } from 'tap'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { brinkPauseMs } from '../../../../src/runtime/memory-budget.ts'
import { readChecked } from '../../../../src/storage/disk/checked-file.ts'
import { SnapshotReader, SnapshotWriter } from '../../../../src/storage/pending/store-snapshot.ts'
import { directory } from '../../../replication/replica/kit.ts'
import { MemoryKit } from '../../../runtime/memory-kit.ts'
import { VirtualScheduler } from '../../../runtime/virtual-scheduler.ts'
import { override } from '../../../support/override.ts'
import { append, ask, done, later, put, setUp } from './kit.ts'

const count = replayLimits.wholeSlotsMax + 100

async function filled (t: Test, partition = {}) {
  override(t, replayLimits, { unsavedBytesMax: 0 })
  const { cluster, leader } = await setUp({ initial: [1], partition })
  const ids = await put(
    cluster,
    leader,
    ...Array.from({ length: count }, (_, i) => later('x', 3_600_000, i % 100 === 0 ? `key-${i}` : undefined))
  )
  const store = () => cluster.partitions.get(leader.member)!.tables.store
  const files = async (): Promise<string[]> =>
    (await cluster.within(leader.disk.list(directory))).filter(name => name.includes('.rows')).map(name =>
      `${directory}/${name}`
    )
  async function start (): Promise<number> {
    leader.start()
    await cluster.elected()
    await cluster.until(() => store()?.end === leader.log.logEndOffset, 'the store is loaded')
    return store()!.slots.count
  }
  async function beginSaving (): Promise<void> {
    const { fileEveryBytes } = replayLimits
    override(t, replayLimits, { fileEveryBytes: 1 })
    cluster.ask(leader, ask('cancel', ids[0]!))
    for (let step = 0; step < 1000 && !leader.log.isSavingStore; step++) await cluster.run(0.05)
    t.ok(leader.log.isSavingStore)
    override(t, replayLimits, { fileEveryBytes })
  }
  t.teardown(async () => await done(cluster))
  return { cluster, leader, ids, store, files, start, beginSaving }
}

t.test('a message ends while the parts are written, and then the power fails', async t => {
  const { cluster, leader, store, files, start, beginSaving } = await filled(t)
  await beginSaving()
  await cluster.until(() => !leader.log.isSavingStore && store()!.slots.count < count, 'both have ended')
  leader.crash(true)
  t.equal(await start(), count - 1)
  t.match(await files(), [/\.rows$/])
})

t.test('at the brink, the next part waits for a pause, during which the partition serves', async t => {
  const pauses = new VirtualScheduler()
  const kit = new MemoryKit({ scheduler: pauses })
  const { cluster, leader, ids, files, start, beginSaving } = await filled(t, { budget: kit.memory })
  kit.reachBrink()
  await beginSaving()
  await cluster.run(1000)
  t.equal((await cluster.call(leader, ask('cancel', ids[1]!))).errorCode, 0)
  t.match(await files(), [/\.rows\.new$/])
  kit.measure(0)
  await pauses.advance(brinkPauseMs)
  await cluster.until(() => !leader.log.isSavingStore, 'the snapshot is written')
  leader.crash(true)
  t.equal(await start(), count - 2)
  t.match(await files(), [/\.rows$/])
})

t.test('at the brink but without garbage, a stop makes no pauses, and hears of the parts', async t => {
  // Time never passes for this budget, so any pause would last for ever.
  const kit = new MemoryKit({ scheduler: new VirtualScheduler() })
  const { cluster, leader, files, start } = await filled(t, { budget: kit.memory })
  kit.reachBrink(0)
  async function stepsOfStop (): Promise<number> {
    let steps = 0
    leader.running = false
    t.ok(await cluster.within(leader.system.close(() => steps++)))
    return steps
  }
  const stepsWithParts = await stepsOfStop()
  t.match(await files(), [/\.rows$/])
  t.equal(await start(), count)
  override(t, replayLimits, { unsavedBytesMax: Infinity })
  t.ok(stepsWithParts > await stepsOfStop())
})

t.test('a stop gives up the running snapshot and the last one when its time is over', async t => {
  const pauses = new VirtualScheduler()
  const kit = new MemoryKit({ scheduler: pauses })
  const { cluster, leader, files, start, beginSaving } = await filled(t, { budget: kit.memory })
  override(t, replayLimits, { closeMsMax: brinkPauseMs })
  kit.reachBrink()
  await beginSaving()
  await cluster.run(1000)
  leader.running = false
  const closing = leader.system.close()
  await cluster.run(100)
  for (let snapshot = 0; snapshot < 2; snapshot++) {
    await pauses.advance(brinkPauseMs)
    await cluster.run(100)
  }
  t.ok(await cluster.within(closing))
  t.same(await files(), [])
  kit.measure(0)
  t.equal(await start(), count - 1)
})

t.test('a truncation ends a snapshot that pauses at the brink', async t => {
  const pauses = new VirtualScheduler()
  const kit = new MemoryKit({ scheduler: pauses })
  const { cluster, leader } = await setUp({ partition: { budget: kit.memory } })
  t.teardown(async () => await done(cluster))
  const putMany = async () => await put(cluster, leader, ...Array.from({ length: count }, () => later('x', 3_600_000)))
  for (let i = 0; i < 3; i++) await putMany()
  await cluster.even()
  kit.reachBrink()
  const { fileEveryBytes } = replayLimits
  override(t, replayLimits, { fileEveryBytes: 1 })
  cluster.links.apart.add(leader.member)
  cluster.tellPeers(leader.member, false)
  cluster.ask(leader, append({ value: 'lost' }))
  await cluster.until(() => leader.log.isSavingStore, 'the snapshot has begun')
  override(t, replayLimits, { fileEveryBytes })
  await cluster.run(1)
  await cluster.until(() => cluster.leader !== leader && cluster.leader?.replica.canAppend === true, 'a new leader')
  cluster.links.apart.clear()
  cluster.tellPeers(leader.member, true)
  await cluster.until(() => leader.log.awaitsJobs, 'the truncation waits')
  // Only the pause that has begun may end.
  await pauses.advance(brinkPauseMs)
  await cluster.even()
  t.notOk(leader.log.isSavingStore)
  kit.measure(0)
  await pauses.advance(brinkPauseMs)
})

t.test('the broker dies before the last part', async t => {
  const { leader, files, start, beginSaving } = await filled(t)
  await beginSaving()
  leader.crash(false)
  t.ok(await start() >= count - 1)
  t.same(await files(), [])
})

t.test('a start uses all parts, but replays the log if a later one is damaged or missing', async t => {
  const { cluster, leader, ids, store, files, start } = await filled(t)
  await cluster.call(leader, ask('cancel', ids[0]!))
  const damages = {
    none: (bytes: Uint8Array) => bytes,
    flipped: (bytes: Uint8Array) => bytes.with(-100, bytes.at(-100)! ^ 1),
    cut: (bytes: Uint8Array) => bytes.slice(0, 16 + Buffer.from(bytes).readUInt32BE(8))
  }
  for (const [name, damage] of Object.entries(damages)) {
    await leader.stop()
    for (const path of await files()) leader.disk.poke(path, damage(new Uint8Array(leader.disk.peek(path))))
    t.equal(await start(), count - 1, name)
    const { slots } = store()!
    t.equal(slots.end, name === 'none' ? count - 1 : count, 'only a replay sees the cancelled message')
    t.equal(slots.id(slots.findByKey('key-8200')), ids[8200])
  }
})

t.test('a large file in one piece, as earlier versions wrote it, is loaded too', async t => {
  for (const wholeSlotsMax of [replayLimits.wholeSlotsMax, Infinity]) {
    await t.test(`with up to ${wholeSlotsMax} slots in one piece`, async t => {
      override(t, replayLimits, { wholeSlotsMax })
      const { cluster, leader, files, start } = await filled(t)
      await leader.stop()
      const [path] = await files()
      t.equal(await cluster.within(readChecked(leader.disk, path!, 1)) !== undefined, wholeSlotsMax === Infinity)
      t.equal(await start(), count)
    })
  }
})

t.test('both threads of a move report progress between the pieces, so that the broker does not seem dead', async t => {
  const { leader, store } = await filled(t)
  const calls: string[] = []
  const record = (name: string, owner: any, method: string): void => {
    const original = owner[method]
    t.capture(owner, method, function (this: unknown) {
      calls.push(name)
      return original.call(this)
    })
  }
  record('write', SnapshotWriter.prototype, 'step')
  record('read', SnapshotReader.prototype, 'step')
  record('report', leader.system, 'reportProgress')
  await leader.move()
  t.match(calls.join(' '), /write report write .*read report read/)
  t.equal(store()!.slots.count, count)
})
