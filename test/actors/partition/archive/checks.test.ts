/** The sequences of events in which the store loses an object, and a replica could delete the last copy or not notice. */
import t from 'tap'
import { checkLimits } from '../../../../src/actors/partition/archive/checks.ts'
import { retryBackoff } from '../../../../src/actors/partition/archive/job-slot.ts'
import { retentionTiming } from '../../../../src/actors/partition/maintenance.ts'
import { archiveLimits } from '../../../../src/storage/tiering/archive-io.ts'
import { BackupError } from '../../../../src/storage/objects/backup-error.ts'
import { MemoryStore } from '../../../backup/memory-store.ts'
import { override } from '../../../support/override.ts'
import { folder, objectsIn, openSite, tiered } from './archiver-kit.ts'

const alone = { initial: [1] }
const keeping = { config: { archive: { ...tiered, local: { retentionMs: -1, retentionBytes: -1 } } } }
const firstTen = Array.from({ length: 10 }, (_, i) => i)

/** Removes the oldest chunk or index, and returns a function that puts it back. */
function lose ({ objects }: MemoryStore, ending = '.log'): () => void {
  const [name, object] = objects.entries().find(([name]) => name.startsWith(folder) && name.endsWith(ending))!
  objects.delete(name)
  return () => objects.set(name, object)
}

for (const ending of ['.log', '.json']) {
  t.test(`a ${ending} object is lost long after its upload, and the files stay until it is stored again`, async t => {
    const { cluster, write, store, configure, archived } = await openSite(t, { ...alone, ...keeping })
    await write(12)
    lose(store, ending)
    store.put = () => Promise.reject(new BackupError('denied', 'read-only'))
    configure({ archive: tiered })
    await cluster.run(8000)
    t.equal(cluster.leader!.log.firstOffset, 0)
    store.put = MemoryStore.prototype.put
    await cluster.run(retryBackoff.pauseMsMax)
    t.equal(cluster.leader!.log.firstOffset, 10)
    t.same(await archived(cluster.leader!), firstTen)
  })
}

t.test('files that are due go right after their upload, and not at the next check of retention', async t => {
  const { cluster, write } = await openSite(t, alone)
  override(t, retentionTiming, { checkMs: 3_600_000 })
  await cluster.run(8000)
  await write(12)
  t.equal(cluster.leader!.log.firstOffset, 10)
})

t.test('the store is down when files are due, so only deleted and expired messages leave the disk', async t => {
  const { cluster, write, hooks, configure } = await openSite(t, { ...alone, ...keeping })
  const node = cluster.leader!
  await write(12)
  hooks.isDown = true
  configure({ archive: tiered })
  await cluster.call(node, { kind: 'delete-records', offset: 5 })
  await cluster.run(8000)
  t.equal(node.log.firstOffset, 5)
  configure({ retentionBytes: 0 })
  await cluster.run(8000)
  t.equal(node.log.firstOffset, 10)
})

t.test('only a follower still has a lost chunk, and its daily check stores it', async t => {
  override(t, checkLimits, { intervalMs: 10_000 })
  const { cluster, write, store, configure, archived, statusOf } = await openSite(t, keeping)
  const leader = cluster.leader!
  configure({ archive: tiered }, [leader])
  await write(12)
  t.equal(leader.log.firstOffset, 10)
  lose(store)
  await cluster.run(2 * checkLimits.intervalMs)
  t.same(await archived(leader), firstTen)
  t.equal(statusOf(leader).failure, undefined)
})

t.test('the store is too slow for one check to reach all losses, and the pauses still grow', async t => {
  const { cluster, write, store, hooks } = await openSite(t, alone)
  await write(6)
  await write(6)
  await cluster.at(1).stop()
  for (const name of objectsIn(store)) if (name.endsWith('.log')) store.objects.delete(name)
  override(t, archiveLimits, { jobMs: -1 })
  override(t, checkLimits, { retry: { firstMs: 1000, msMax: 600_000 } })
  cluster.at(1).start()
  await cluster.run(20_000)
  const jobs: string[] = []
  hooks.queued = async job => {
    jobs.push(job)
  }
  await cluster.run(16_000)
  t.ok(jobs.length <= cluster.at(1).state.archive!.known.rows.length, 'each extent is checked at most once more')
})

for (const ending of ['put back', 'deleted']) {
  t.test(`a restart finds a loss, which holds up no later file, and is named until it is ${ending}`, async t => {
    const { cluster, write, store, statusOf } = await openSite(t, alone)
    const node = cluster.leader!
    await write(12)
    await node.stop()
    const putBack = lose(store)
    node.start()
    await cluster.elected()
    await write(12)
    t.match(statusOf(node).failure, { problem: 'missing', message: /\.log is missing, and offsets 0 to \d are no/ })
    t.equal(node.log.segmentCount, 1)
    if (ending === 'put back') putBack()
    else await cluster.call(node, { kind: 'delete-records', offset: 5 })
    await cluster.run(4 * checkLimits.retry.firstMs)
    t.equal(statusOf(node).failure, undefined)
  })
}

t.test('more objects are lost than a report lists, and it has both the oldest and the newest', async t => {
  const { cluster, write, store } = await openSite(t, alone)
  await write(22)
  const chunks = objectsIn(store).filter(name => name.endsWith('.log'))
  for (const name of chunks) store.objects.delete(name)
  override(t, checkLimits, { reportedLosses: 2 })
  await cluster.call(cluster.leader!, { kind: 'describe-log', checkStep: 'start' })
  await cluster.run(1000)
  const { check } = await cluster.call(cluster.leader!, { kind: 'describe-log', checkStep: 'report' })
  t.ok(chunks.length > checkLimits.reportedLosses)
  t.match(check.losses, [chunks[0]!, chunks.at(-1)!].map(name => ({ name: name.slice(folder.length) })))
})
