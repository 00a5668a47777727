/** A backup includes the archived history of a tiered topic, or says why it cannot. */
import { globSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { runHere } from '../../cli/in-process.ts'
import { checkOut, hasCommit } from '../../support/earlier-commit.ts'
import { runProgram } from '../../support/process-stats.ts'
import { clusterWaits } from '../../../src/backup/cluster/brokers.ts'
import { archivedChunks } from '../../../src/backup/manifest.ts'
import { override } from '../../support/override.ts'
import {
  archived,
  backUp,
  copyIn,
  damage,
  large,
  objectsIn,
  outside,
  prepare,
  read,
  tiered,
  topic,
  wordsOf
} from './kit.ts'

const { all, open } = await prepare(t)
const remove = (path: string): void => rmSync(path, { recursive: true })

t.test('an aborted transaction begins in the archive and ends in the log, and the archive is lost', async t => {
  const site = await open(t)
  await using original = await site.start('data')
  await backUp(original)
  remove(site.path('data/archive'))
  const { id, uploadedBytes } = await backUp(original)
  t.ok(uploadedBytes < 10_000, 'the next backup has the history already')
  await site.run('backup verify')
  await using restored = await site.restore(id)
  t.same(wordsOf(all), [...'abcdefgh'])
  t.same(await read(restored.sdk), all)
  await restored.run('backup replay --topic orders --as again')
  t.same(wordsOf(await read(restored.sdk, 'again')), wordsOf(all), 'a replay has the history too')
  t.match((await restored.sdk.admin().getTopicInfo('again')).config, tiered)

  for (const word of ['i', 'j', 'k']) await restored.sdk.producer().send(large(word))
  await archived(restored.sdk)
  await using second = await site.restore((await backUp(restored)).id)
  t.same(wordsOf(await read(second.sdk)), [...'abcdefghijk'], 'new uploads continue the restored extents')
})

t.test('the client cannot reach the archive, or an object is missing there', async t => {
  override(t, clusterWaits.retry, { msMax: 20 })
  const site = await open(t)
  await using original = await site.start('data')
  renameSync(site.path('data/archive'), site.path('mounted'))
  await t.rejects(backUp(original), /history of orders-0: .*data\/archive.*--archive.*--without-archive/)
  const { path } = objectsIn(site.path('mounted'))[1]!
  renameSync(path, site.path('aside'))
  await t.rejects(backUp(original, `--archive ${site.path('mounted')}`), { message: `${path} is missing` })
  t.match((await site.run('backup list')).stdout, 'holds no backup')
  const [copied] = globSync(join(site.store, 'data/*/*/0-*'))
  renameSync(site.path('aside'), path)
  await backUp(original, `--archive ${site.path('mounted')}`)
  t.equal(join(site.store, archivedChunks(await copyIn(site))[0]!.name), copied, 'the run resumes')
})

t.test('all disks are lost long after the backup, and so are the indexes', async t => {
  const site = await open(t)
  {
    await using early = await site.start('early')
    await backUp(early)
  }
  const archive = site.path('data/archive')
  const expected = outside(all, { start: objectsIn(archive).at(-1)!.end, end: Infinity })
  for (const { path } of objectsIn(archive, 'json')) remove(path)
  const { id } = JSON.parse((await site.run(`backup salvage --finish --json --archive ${archive}`)).stdout)
  await using restored = await site.restore(id)
  t.same(await read(restored.sdk), expected)
  const flags = ['--archive', archive, '--as', 'again', '--broker', restored.broker.address]
  t.match(await runHere(t, ['backup', 'replay', (await copyIn(site)).topicId, ...flags]), { code: 0 })
  t.same(wordsOf(await read(restored.sdk, 'again')), wordsOf(expected), 'a replay needs no backup')
})

t.test('a salvage does not know where the archive is', async t => {
  const site = await open(t)
  renameSync(site.path('data/archive'), site.path('bucket'))
  await site.salvage('data')
  await using running = await site.start('new')
  await t.rejects(running.run('backup replay --topic orders'), /in an archive that it does not name/)
  await running.run(`backup replay --topic orders --archive ${site.path('bucket')}`)
  t.same(wordsOf(await read(running.sdk)), wordsOf(all))
})

t.test('a segment is damaged after its upload, and later the archive loses that chunk', async t => {
  override(t, clusterWaits.retry, { msMax: 20 })
  const site = await open(t)
  await using original = await site.start('data')
  const segment = globSync(site.path('data/**/*.log')).sort()
    .find(path => !path.includes('/archive/') && statSync(path).size > large('').value.length)!
  damage(segment)
  t.match((await original.run('backup create')).stderr, /reading orders\/0 from the archive, because broker \d+ /)

  const lost = objectsIn(site.path('data/archive')).find(({ end }) => end > Number.parseInt(basename(segment)))!
  for (const word of ['i', 'j', 'k']) await original.sdk.producer().send(large(word))
  await archived(original.sdk)
  remove(lost.path)
  await using restored = await site.restore((await backUp(original)).id)
  t.same(wordsOf(await read(restored.sdk)), [...'abcdefghijk'])
})

t.test('a released client meets archived history', {
  skip: !hasCommit('2ec2ec71') && 'the release is not in this clone'
}, async t => {
  const site = await open(t)
  await using original = await site.start('data')
  const command = [join(checkOut('2ec2ec71'), 'src/cli/main.ts'), 'backup', 'create', '--store', site.store]
  const released = async (...flags: string[]) =>
    await runProgram(process.execPath, [...command, '--broker', original.broker.address, ...flags], {
      withinMs: 120_000
    })
  await t.rejects(released(), /orders has messages in tiered storage.*0\.5\.0/)
  await backUp(original)
  await t.rejects(released('--exclude', topic, '--keep', '1'), /written by a newer version/, 'so it prunes nothing')
})
