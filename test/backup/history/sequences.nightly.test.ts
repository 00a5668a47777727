/** The sequences that could cost a backup, a restore or a salvage the archived history of a tiered topic. */
import { cpSync, globSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { without } from '../../../src/backup/assembly/holdings.ts'
import { RemoteLog } from '../../../src/backup/cluster/remote-log.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { archivedChunks } from '../../../src/backup/manifest.ts'
import { cutLimits } from '../../../src/protocol/domain/cut-steps.ts'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { Site } from '../salvage/kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { backUp, copyIn, damage, large, objectsIn, outside, prepare, read, tiered, topic, wordsOf } from './kit.ts'

const { all, open } = await prepare(t)
const remove = (path: string): void => rmSync(path, { recursive: true })
const idIn = ({ stdout }: { stdout: string }): string => /made backup (\S+)/.exec(stdout)![1]!

t.test('the extents take several reads', async t => {
  override(t, cutLimits, { extentsMax: 1 })
  const site = await open(t)
  await using broker = await startBroker(
    { port: 0, threads: 1, dataDir: site.path('data'), loggingLevel: 'error' },
    { runsHere: true }
  )
  await site.run(`backup create --broker ${broker.address} --timeout 60s`)
  const copy = await copyIn(site)
  t.same(without({ start: 0, end: copy.visibleStart }, archivedChunks(copy)), [])
})

/** Runs `act` once the cut has listed its extents. The passes before the cut see no history. */
function afterMark (t: Test, act: () => Promise<unknown>): void {
  const { history, snapshot } = RemoteLog.prototype
  const marked = new WeakSet<RemoteLog>()
  t.teardown(() => Object.assign(RemoteLog.prototype, { history, snapshot }))
  Object.assign(RemoteLog.prototype, {
    async snapshot (this: RemoteLog) {
      marked.add(this)
      return await snapshot.call(this)
    },
    async history (this: RemoteLog) {
      const found = marked.has(this) ? await history.call(this) : undefined
      if (found !== undefined) await act()
      return found
    }
  })
}

t.test('the start passes an object between the cut and its download', async t => {
  const site = await open(t)
  await using original = await site.start('data')
  const end = Number.parseInt(all[3]!) + 1
  afterMark(t, async () => {
    await original.sdk.admin().deleteRecords(topic, { 0: end })
    await until(() => objectsIn(site.path('data/archive'))[0]!.start > 0)
  })
  await using restored = await site.restore((await backUp(original)).id)
  t.same(await read(restored.sdk), all.slice(4))
})

t.test('tiering is turned off between the cut and the download', async t => {
  const site = await open(t)
  await using original = await site.start('data')
  afterMark(t, async () => {
    await original.run('topic alter orders --set remote.storage.enable=false --set remote.log.delete.on.disable=true')
    await until(() => objectsIn(site.path('data/archive')).length === 0)
  })
  await using restored = await site.restore((await backUp(original)).id)
  t.same(await read(restored.sdk), await read(original.sdk))
})

t.test('backups are pruned in the folder of the archive, and a restore shares it too', async t => {
  override(t, copyTuning, { abandonedMs: -1 })
  const copied = await open(t)
  const archiveStore = copied.path('data/archive')
  const site = await Site.open(t, archiveStore)
  await using original = await site.start('', { dataDir: copied.path('data') })
  await backUp(original)
  await backUp(original, '--keep 1 --full')
  const { id } = await backUp(original, '--keep 1 --without-archive')
  t.notMatch((await site.run('backup verify')).stderr, 'lacks', 'even this backup keeps what the store has')
  t.same(await read(original.sdk), all)
  await using restored = await site.restore(id, { archiveStore })
  await original.sdk.admin().deleteTopic(topic)
  await until(() => objectsIn(archiveStore).every(({ path }) => !path.includes(original.broker.clusterId)))
  t.same(await read(restored.sdk), all, 'the original removes only its own objects')
})

t.test('a backup without the archive is restored after objects have gone', async t => {
  const site = await open(t)
  await using original = await site.start('data')
  const { id } = await backUp(original, '--without-archive')
  t.same(archivedChunks(await copyIn(site)), [])
  t.match((await site.run('backup list')).stdout, 'without the archive of orders')
  const { visibleStart } = await copyIn(site)
  const chunks = objectsIn(site.path('data/archive')).filter(({ start }) => start < visibleStart)
  const [first, last] = [chunks[0]!, chunks.at(-1)!]
  remove(first.path)
  // The chunks of a lost index are still read.
  for (const { path } of objectsIn(site.path('data/archive'), 'json').slice(0, 2)) remove(path)
  damage(last.path)
  const left = outside(outside(all, first), { start: last.start, end: visibleStart })
  const { stderr } = await original.run('backup replay --topic orders --as again')
  t.match(stderr, `LOST  orders partition 0: the archived offsets 0 to ${first.end - 1} are in neither`)
  t.same(wordsOf(await read(original.sdk, 'again')), wordsOf(left))

  cpSync(site.path('data/archive'), site.path('moved'), { recursive: true })
  remove(site.path('data/archive'))
  const loggingFile = site.path('log')
  await using restored = await site.restore(id, {
    restoreArchive: site.path('moved'),
    loggingFile,
    loggingLevel: 'warn'
  })
  t.same(await read(restored.sdk), left, 'readers get past the gaps, which hide nothing of the log')
  t.match(readFileSync(loggingFile, 'utf8'), `the archived offsets ${last.start} to ${visibleStart - 1} are`)
})

t.test("a chunk of a backup's history is damaged", async t => {
  const site = await open(t)
  await using original = await site.start('data')
  const spoil = async () => damage(join(site.store, archivedChunks(await copyIn(site))[0]!.name))
  const { id } = await backUp(original)
  await spoil()
  t.match((await site.attempt('backup verify')).stdout, /partition 0 of orders: .* is damaged/)
  t.match((await site.run('backup list')).stdout, 'DAMAGED in 1 file')
  const repair = await site.run('backup repair')
  t.match(repair.stdout, /LOST .* offsets 0 to \d+ are damaged, unless the archive still has them/)
  await using restored = await site.restore(idIn(repair))
  t.same(await read(restored.sdk), all, 'a restore takes it from the archive')
  await backUp(original)
  await site.run('backup verify')
  t.notMatch((await site.run(`backup repair ${id}`)).stdout, 'LOST', 'the next backup has a new copy')
})

t.test('a restore ends after the history and before its commit', async t => {
  const site = await open(t)
  await using original = await site.start('data')
  const { id } = await backUp(original)
  const local = join(site.store, (await copyIn(site)).chunks[0]!.name)
  damage(local)
  await t.rejects(site.restore(id), /is damaged/)
  damage(local)
  const files = () => objectsIn(site.path(id, 'archive')).map(({ path }) => statSync(path).mtimeMs)
  const [first] = files()
  remove(objectsIn(site.path(id, 'archive'), 'json').at(-1)!.path)
  await using restored = await site.restore(id)
  t.same(await read(restored.sdk), all)
  t.equal(files()[0], first, 'a finished extent is not copied again')
  t.equal(globSync(site.path(id, 'archive/*')).length, 1, 'nothing stays under another id')
})

t.test('a survivor has the archive in its own folder, which is then discarded', async t => {
  const site = await open(t)
  const { id, stdout } = await site.salvage('data')
  t.notMatch(stdout, 'LOST')
  remove(site.path('data'))
  await using restored = await site.restore(id)
  t.same(await read(restored.sdk), all)
})

const logOf = (site: Site, name: string): string =>
  site.path(name, 'topics', `${/(\w+)-1\/0\//.exec(objectsIn(site.path('bucket'))[0]!.path)![1]}-0`)

for (
  const [title, name, harm] of [
    ['the only survivor lags behind the archive', 'early', () => {}],
    ['no survivor has the partition', 'data', remove],
    [
      'a survivor has lost its snapshot',
      'data',
      log => globSync(join(log, '*.snapshot')).forEach(path => remove(path))
    ],
    [
      'a survivor has lost batches that its extents hold',
      'data',
      log => globSync(join(log, '*.log')).forEach(path => writeFileSync(path, ''))
    ],
    [
      "a survivor's segment is damaged, and the archive has its batches",
      'data',
      log => damage(globSync(join(log, '*.log')).sort().findLast(path => statSync(path).size > 70_000)!)
    ]
  ] satisfies Array<[string, string, (log: string) => void]>
) {
  t.test(title, async t => {
    const site = await open(t)
    renameSync(site.path('data/archive'), site.path('bucket'))
    remove(site.path('early/archive'))
    harm(logOf(site, name))
    t.match((await site.salvage(name)).stderr, '--archive finds them')
    await t.rejects(site.run(`backup salvage --finish --archive ${site.store}`), /holds no archive of cluster/)
    const finished = await site.run(`backup salvage --finish --archive ${site.path('bucket')}`)
    t.notMatch(finished.stdout, /everything, because|not in any row/)
    await using restored = await site.restore(idIn(finished))
    const { end } = objectsIn(site.path('bucket')).at(-1)!
    const later = { start: end, end: Infinity }
    t.same(outside(await read(restored.sdk), later), outside(all, later))
    t.ok((await restored.sdk.producer().send({ topic, value: 'new' })).offset! >= end, 'no offset is used again')
  })
}

t.test('a survivor has lost the snapshot with its first extents, and the archive is not searched', async t => {
  const site = await open(t)
  renameSync(site.path('data/archive'), site.path('bucket'))
  for (const path of globSync(join(logOf(site, 'data'), '*.snapshot'))) remove(path)
  t.match((await site.salvage('data')).stdout, /LOST .* the archived offsets 0 to \d+ are not in any row/)
})

t.test('the archive is lost with the majority, and a backup has its history', async t => {
  const site = await open(t)
  {
    await using original = await site.start('data')
    await backUp(original)
  }
  remove(site.path('data/archive'))
  await using restored = await site.restore((await site.salvage('data')).id)
  t.same(await read(restored.sdk), all)
})

t.test("three brokers restore into their original's bucket, and one lacks the setting at first", async t => {
  const site = await Site.open(t)
  const archiveStore = site.path('bucket')
  const original = await Brokers.three(t, { archiveStore })
  const { address } = original.running.get(0)!
  await using before = new RingMQ({ brokers: address, timeout: 60_000 })
  await before.admin().createTopic({ name: topic, replicas: 3, config: tiered })
  const delayed = await before.delayedProducer().send({ ...large('delayed'), delay: '1d' })
  for (const word of 'abcde') await before.producer().send(large(word))
  let restoreBackup = ''
  await until(async () => {
    restoreBackup = (await backUp({ run: async line => await site.run(`${line} --broker ${address}`) })).id
    return (await copyIn(site)).history !== undefined
  })
  const restore = { restoreFrom: site.store, restoreBackup }
  const restored = await Brokers.stopped(t, restore)
  const others = Promise.all([0, 1].map(index => restored.start(index, undefined, { archiveStore })))
  await t.rejects(restored.start(2), /has tiered topics \(orders\); set archive.store/)
  await Promise.all([others, restored.start(2, undefined, { archiveStore })])
  await using after = new RingMQ({ brokers: [...restored.running.values()].map(one => one.address), timeout: 60_000 })
  t.same(await read(after), await read(before))
  await restored.stop(0)
  await after.delayedProducer().reschedule(delayed.id, Date.now())
  await until(async () => wordsOf(await read(after)).join('') === 'abcdedelayed')
})
