/** `ringmq archive replace-store` on a real broker. */
import { mkdirSync, readdirSync, renameSync } from 'node:fs'
import t from 'tap'
import { retryBackoff } from '../../../src/actors/partition/archive/job-slot.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { exitCode } from '../../../src/cli/failure.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { examples } from '../../cli/help-examples.ts'
import { runHere } from '../../cli/in-process.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { createTiered, fill, metric, numbers, openTieredBroker, readNumbers, segmentsIn, untilCold } from './kit.ts'

const count = 400
const archiveExamples = examples(/^archive /)

t.test('a broker has archived messages, of which the newest are still on its disk', async t => {
  override(t, retryBackoff, { pauseMsMax: 1000 })
  override(t, retentionTiming, { checkMs: 200 })
  const { broker, client, archive, dataDir } = await openTieredBroker(t)
  const replace = (...words: string[]) => runHere(t, ['archive', 'replace-store', ...words, '--broker', broker.address])
  const start = async (): Promise<number> => (await client.admin().getTopicInfo('orders')).partitions[0]!.start
  const id = await createTiered(client, 'orders', 1, { 'local.retention.bytes': '200000' })
  const offsets = await fill(client, 'orders', count)
  await untilCold([dataDir], id, 0)
  // An upload in flight would write to the folder that must stay empty below.
  await until(async () => (await client.admin().getTopicStorage('orders'))[0]?.archive?.backlogBytes === 0)
  await client.admin().alterTopic('orders', { 'local.retention.bytes': '-1' })

  await t.test('all examples of the archive commands run although nothing is lost', async t => {
    for (const line of archiveExamples) {
      t.has(await runHere(t, [...line.split(' '), '--broker', broker.address]), { code: exitCode.ok }, line)
    }
    t.equal(await start(), 0)
  })

  await t.test('it runs on a machine that sees an empty folder in place of the store', async t => {
    t.match(await replace('--execute', '--archive', await temporaryFolder(t)), { stderr: /still find offset 0/ })
    t.equal(await start(), 0)
  })

  const firstLocal = offsets.findIndex(offset => offset >= segmentsIn(dataDir, id)[0]!.base)
  const end = offsets[firstLocal - 1]! + 1
  await t.test('the store is lost, and the operator first asks what that costs', async t => {
    renameSync(archive, `${archive}-lost`)
    mkdirSync(archive, { recursive: true })
    t.same(JSON.parse((await replace('--json')).stdout).lost, [{ topic: 'orders', partition: 0, start: 0, end }])
    t.match((await replace()).stdout, /Check archive.store and the mount first.*--execute.*deletes the offsets/)
    t.same(readdirSync(archive), [])
  })

  await t.test('the operator keeps the offsets for a backup, and later gives them up', async t => {
    t.has(await replace('--execute', '--keep-lost'), { code: exitCode.ok })
    t.equal(await start(), 0)
    t.has(await replace('--execute'), { code: exitCode.ok })
    t.equal(await start(), end)
  })

  await t.test('uploads, local retention and consumers go on', async t => {
    await client.admin().alterTopic('orders', { 'local.retention.bytes': '1' })
    await untilCold([dataDir], id, (await fill(client, 'orders', count, count))[0]!)
    const left = 2 * count - firstLocal
    t.same(await readNumbers(client, 'orders', left), numbers(left, firstLocal))
    await until(async () => await metric(broker.address, 'archive_problems') === 0, 'no problem is left')
  })
})
