/** `ringmq archive check` on a real broker, whose store loses objects. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { relative } from 'node:path'
import t from 'tap'
import { listBackups } from '../../../src/backup/catalog.ts'
import { manifestName } from '../../../src/backup/names.ts'
import { exitCode } from '../../../src/cli/failure.ts'
import { putDocument } from '../../../src/storage/objects/objects.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { createTiered, fill, numbers, objectsIn, openTieredBroker, readNumbers, untilCold } from './kit.ts'

t.test('lost objects return from the disk, from their chunks and from a backup', async t => {
  const { broker, client, archive, dataDir } = await openTieredBroker(t)
  const backups = await temporaryFolder(t)
  const cli = (...words: string[]) => runHere(t, [...words, '--broker', broker.address])
  const check = async (...words: string[]) => {
    const { code, stdout } = await cli('archive', 'check', '--json', ...words)
    return { code, ...JSON.parse(stdout) }
  }
  const id = await createTiered(client, 'orders', 1, { 'local.retention.bytes': '200000' })
  const offsets = await fill(client, 'orders', 100)
  await until(async () => (await client.admin().getTopicStorage('orders'))[0]!.archive!.archivedBytes > 0, 'an extent')
  const [chunk, index] = [objectsIn(archive)[0]!, objectsIn(archive, 'json')[0]!]
  const bytes = readFileSync(chunk)
  const mended = { code: exitCode.ok, partitions: 1, losses: [], errors: [] }
  t.same(await check(), { ...mended, repaired: 0 })
  t.match(await cli('archive', 'check', 'other'), { code: exitCode.notFound, stderr: /no tiered topic other/ })

  rmSync(chunk)
  t.same(await check('orders'), { ...mended, repaired: 1 }, 'from the disk')

  t.has(await cli('backup', 'create', '--store', backups), { code: exitCode.ok })
  await fill(client, 'orders', 300, 100)
  await untilCold([dataDir], id, offsets.at(-1)!)
  writeFileSync(chunk, bytes.with(100, bytes[100]! ^ 1))
  const loss = { topic: 'orders', partition: 0, start: 0, object: relative(archive, chunk).replaceAll('\\', '/') }
  t.has(await check('--deep'), { code: exitCode.damaged, losses: [loss] })
  t.match(await cli('archive', 'check', '--from-backups', backups, '--archive', backups), { stderr: /is not this/ })
  t.match(await cli('archive', 'resume', '--archive', backups), { code: exitCode.notFound, stderr: /is not this/ })
  t.has(await cli('archive', 'resume'), { code: exitCode.ok })
  // Another team has a later backup in the same store, which only a newer version can read.
  const store = await openStore(backups)
  t.teardown(() => store.close())
  const [own] = await listBackups(store)
  await putDocument(store, manifestName('other', own!.id.replace(/^2/, '3')), {}, 999)
  t.same(await check('--from-backups', backups), { ...mended, repaired: 1 }, 'from a longer chunk of a backup')
  t.ok(readFileSync(chunk).equals(bytes))

  for (const path of [chunk, index]) rmSync(path)
  t.same(await check('--from-backups', backups), { ...mended, repaired: 2 }, 'a whole extent')

  rmSync(index)
  t.same(await readNumbers(client, 'orders', 400), numbers(400), 'a read has the index rebuilt')

  await t.test("a script gets the exact age of a group's archived message, unless it asks for an estimate", async t => {
    await client.admin().resetOffsets('billing', { topic: 'orders', to: 'earliest' })
    const describe = (...flags: string[]) => cli('group', 'describe', 'billing', ...flags)
    t.match((await describe()).stderr, /may be older than shown/)
    const lagOf = async (...flags: string[]) => JSON.parse((await describe('--json', ...flags)).stdout)[0].partitions[0]
    t.equal((await lagOf()).isAgeEstimated, undefined)
    t.equal((await lagOf('--no-exact-ages')).isAgeEstimated, true)
  })
})
