/** Salvages the folders of real brokers after damage and mistakes, and restores the result. */
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import t, { type Test } from 'tap'
import { metadataGroupKey } from '../../../src/actors/controller/options.ts'
import { exitCode } from '../../../src/cli/failure.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { Checkpoint, type LogPoint, readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { Site } from './kit.ts'

const values = Array.from({ length: 40 }, (_, index) => `<order ${index}>`)
const without = (...indexes: number[]): string[] => values.filter((_, index) => !indexes.includes(index))

// The folder `early` has 10 orders, the store `backed-up` has 20, and the folder `late` has all.
const original = await Site.open(t)
const orders = await (async () => {
  await using running = await original.start('late', { logSegmentBytes: 1024 })
  const producer = running.sdk.producer()
  await running.run('topic create orders')
  await running.run('topic create deleted')
  for (const [index, value] of values.entries()) {
    if (index === 10) original.copy('late', 'early')
    if (index === 20) await running.run('backup create')
    await producer.send({ topic: 'orders', value })
  }
  renameSync(original.store, original.path('backed-up'))
  await running.run('topic delete deleted')
  await running.run('produce recent hello')
  await running.run('group reset-offsets --group billing --topic orders --to-latest --execute')
  for (const body of ['<job-1>', '<job-2>', '<job-3>']) await running.run(`jobs put emails ${body}`)
  return `topics/${(await running.sdk.admin().getTopicInfo('orders')).id.replaceAll('-', '')}-0`
})()

async function openSite (t: Test, { hasBackup = false } = {}): Promise<Site> {
  const site = await Site.open(t)
  cpSync(original.path(), site.path(), { recursive: true, filter: path => basename(path) !== 'reserve' })
  if (hasBackup) renameSync(site.path('backed-up'), site.store)
  return site
}

/** Changes one byte of the segment that holds `text`, at a distance from that text. */
function damage (site: Site, text: string, distance = 0): void {
  const path = globSync(site.path('late/topics/*/*.log')).find(path => readFileSync(path).includes(text))!
  const bytes = readFileSync(path)
  bytes[bytes.indexOf(text) + distance]! ^= 1
  writeFileSync(path, bytes)
}

t.test('only the damaged batches are lost, and each loss is listed', async t => {
  const site = await openSite(t)
  for (const index of [3, 37, 39]) damage(site, values[index]!)
  // This byte is in the batch's offset, which no checksum covers.
  damage(site, values[15]!, -61)
  damage(site, '<job-2>')
  const { id, stdout } = await site.salvage('late')
  const lost = Array.from(
    stdout.matchAll(/^LOST {2}orders partition 0: offsets (\d+) to \1 /gm),
    ([, at]) => Number(at)
  )
  t.same(lost, [3, 15, 37, 39])
  t.match(stdout, /^LOST {2}__jobs partition 0: offsets/m)
  await using restored = await site.restore(id)
  t.same(await restored.values('orders'), without(3, 15, 37, 39))
  for (const body of ['<job-1>', '<job-3>']) t.match((await restored.run('jobs reserve emails')).stdout, body)

  cpSync(original.path('late', orders), site.path('late', orders), { recursive: true })
  t.notMatch((await site.salvage('late')).stdout, /LOST {2}orders/)
  await restored.run('backup replay --topic orders --as repaired')
  t.same(await restored.values('repaired'), values, 'a second salvage does not keep the gaps of the first')
})

t.test('a backup fills the damage that it covers, also in a log that the broker has put aside', async t => {
  const site = await openSite(t, { hasBackup: true })
  for (const index of [3, 30]) damage(site, values[index]!)
  renameSync(site.path('late', orders), site.path('late', `${orders}.damaged`))
  const { id, stdout, stderr } = await site.salvage('late')
  t.same(stdout.match(/^LOST.*/gm), ['LOST  orders partition 0: offsets 30 to 30 are damaged'])
  t.notMatch(stdout + stderr, /deleted|salvaged-/, 'a topic that only the backup names stays deleted')
  await using restored = await site.restore(id)
  t.same(await restored.values('orders'), without(30))
})

t.test('a log that the broker had begun to fetch again fills the one that it has put aside', async t => {
  const site = await openSite(t)
  damage(site, values[3]!)
  renameSync(site.path('late', orders), site.path('late', `${orders}.damaged`))
  site.copy(`early/${orders}`, `late/${orders}`)
  const { id, stdout } = await site.salvage('late')
  t.notMatch(stdout, /LOST/)
  await using restored = await site.restore(id)
  t.same(await restored.values('orders'), values)
})

t.test('a folder without its identity and its first segment finds its cluster, whose backup has the rest', async t => {
  const site = await openSite(t, { hasBackup: true })
  writeFileSync(site.path('late/meta/identity'), 'damaged')
  mkdirSync(`${site.store}/backups/other-team`)
  writeFileSync(`${site.store}/backups/other-team/29990101-000000-000abc.json`, '{"format":99}')
  rmSync(site.path('late', orders, `${'0'.repeat(20)}.log`))
  const { id, stdout } = await site.salvage('late')
  t.notMatch(stdout, /LOST/)
  t.equal(readFileSync(site.path('late/meta/identity'), 'utf8'), 'damaged')
  await using restored = await site.restore(id)
  t.same(await restored.values('orders'), values)
})

t.test('a damaged inventory is listed, and the suggested commands quote the store', async t => {
  const site = await openSite(t)
  const store = site.path('my store')
  const salvage = async (...words: string[]) => await runHere(t, ['backup', 'salvage', '--store', store, ...words])
  t.match((await salvage('--data-dir', site.path('late'))).stdout, `--store '${store}'`)
  for (const path of globSync(`${store}/salvage/**/*.json`)) writeFileSync(path, '{')
  t.match(await salvage('--finish'), { code: exitCode.damaged })
  const [cluster] = globSync(`${store}/salvage/*`)
  rmSync(site.path('early/meta/identity'))
  await salvage('--data-dir', site.path('early'), '--cluster', basename(cluster!))
  const { stdout } = await salvage('--finish')
  t.match(stdout, 'LOST  all topics: whatever only the damaged file salvage/')
  t.match(stdout, `--restore-from '${store}'`)
})

t.test('a backup wins over a survivor that lags, and a newer survivor over both', async t => {
  const site = await openSite(t, { hasBackup: true })
  t.match((await site.salvage('early')).stdout, 'LOST  orders partition 0: everything written after the backup')
  t.match(await site.attempt('backup salvage --finish'), { code: exitCode.notFound, stderr: /finished as backup/ })
  t.notMatch((await site.salvage('late')).stdout, /LOST/)
})

t.test('missing files are listed, and a partition without any copy is restored empty', async t => {
  const site = await openSite(t)
  rmSync(site.path('late', orders, `${'0'.repeat(20)}.log`))
  t.match((await site.salvage('late')).stdout, 'LOST  orders partition 0: offsets 0 to')
  rmSync(site.path('late', orders), { recursive: true })
  t.match((await site.salvage('late')).stdout, 'LOST  orders partition 0: everything written after the backup')
  rmSync(site.store, { recursive: true })
  const { id, stdout } = await site.salvage('late')
  t.match(stdout, 'LOST  orders partition 0: everything, because')
  await using restored = await site.restore(id)
  t.same([await restored.values('orders'), await restored.values('recent')], [[], ['hello']])
})

for (const lags of [true, false]) {
  t.test(`partitions that the metadata does not name return if it ${lags ? 'lags' : 'is gone'}`, async t => {
    const site = await openSite(t)
    rmSync(site.path('late/topics', metadataGroupKey), { recursive: true })
    if (lags) site.copy(`early/topics/${metadataGroupKey}`, `late/topics/${metadataGroupKey}`)
    const { id, stdout, stderr } = await site.salvage('late')
    t.match(stdout, /LOST {2}the metadata.*: the settings of salvaged-/)
    t.equal(stdout.includes('its segments are missing'), !lags)
    await using restored = await site.restore(id)
    const found = await Promise.all(stderr.match(/salvaged-\w+/g)!.map(restored.values))
    t.same(found.flat().sort(), [...lags ? [] : values, 'hello'].sort())
    t.match((await restored.run('jobs reserve emails')).stdout, '<job-1>')
    await until(async () => (await restored.sdk.admin().listGroups()).length > 0)
    t.match((await restored.run('group describe billing')).stdout, /\b40\b/)
  })
}

t.test('an open transaction is aborted, although its coordinator knows only an earlier commit', async t => {
  const site = await Site.open(t)
  {
    await using running = await site.start('data')
    await running.run('topic create orders')
    const folder = `topics/${(await running.sdk.admin().getTopicInfo('orders')).id.replaceAll('-', '')}-0`
    const producer = running.sdk.producer({ transactionalId: 'shop' })
    await producer.transaction(async tx => await tx.send({ topic: 'orders', value: 'committed' }))
    site.copy('data', 'survivor')
    await producer.transaction(async tx => {
      await tx.send({ topic: 'orders', value: 'open' })
      await running.run('produce orders plain')
      site.copy(`data/${folder}`, `survivor/${folder}`)
    })
  }
  await using restored = await site.restore((await site.salvage('survivor')).id)
  t.same(await restored.values('orders'), ['committed', 'plain'])
})

t.test('an upload that was interrupted, or is damaged beyond replacement, must be repeated', async t => {
  const site = await openSite(t)
  const upload = `backup salvage --data-dir ${site.path('late')}`
  const unreadable = site.path('late', orders, '00000000000000000099.snapshot')
  mkdirSync(unreadable)
  t.not((await site.attempt(upload)).code, 0)
  t.match(await site.attempt('backup salvage --finish'), { code: exitCode.rejected, stderr: /was interrupted/ })
  t.match((await site.run('backup salvage --finish --skip-interrupted')).stdout, /LOST.*upload was interrupted/)
  rmSync(unreadable, { recursive: true })
  await site.run(upload)
  for (const chunk of globSync(`${site.store}/data/*/${basename(orders)}/0-*`)) rmSync(chunk)
  t.match(await site.attempt('backup salvage --finish'), { code: exitCode.damaged, stderr: /is missing.* again/ })
  t.notMatch((await site.salvage('late')).stdout, /LOST/)
})

t.test('a survivor runs, a flag is wrong, or the store holds an earlier salvage or another cluster', async t => {
  const site = await openSite(t)
  const upload = async (name: string) => await site.attempt(`backup salvage --json --data-dir ${site.path(name)}`)
  t.match(await site.attempt('backup salvage'), { code: exitCode.usage })
  t.match(await upload('typo'), { code: exitCode.notFound, stderr: /not a broker's data folder/ })
  const other = await site.start('other')
  t.match(await upload('other'), { code: exitCode.rejected, stderr: /in use by a broker/ })
  await other[Symbol.asyncDispose]()
  t.notOk(existsSync(site.path('typo')) || existsSync(site.store), 'nothing was created')

  const { clusterId } = JSON.parse((await upload('late')).stdout)
  await upload('other')
  t.match(await site.attempt('backup salvage --finish'), { code: exitCode.usage, stderr: /different clusters/ })
  const finished = JSON.parse((await site.run(`backup salvage --finish --json --cluster=${clusterId}`)).stdout)
  t.match(finished, { clusterId, sources: { length: 1 } })
  t.match(finished.partitions.filter(({ topic }: { topic: string }) => topic === 'orders'), [{ end: 40 }])
  t.notMatch((await site.salvage()).stdout, clusterId, 'a finished salvage does not get in the way of the next')
})

t.test('a topic stays deleted if the broker has died before it removed the files', async t => {
  const site = await openSite(t)
  site.copy('late', 'running')
  await using running = await site.start('running')
  await running.sdk.admin().deleteTopic('orders')
  await until(() => !existsSync(site.path('running', orders)))
  for (const folder of ['meta', `topics/${metadataGroupKey}`]) site.copy(`running/${folder}`, `late/${folder}`)
  t.notMatch((await site.salvage('late')).stdout, /orders|salvaged-/)
})

t.test('a backup without a note fills a hole that covers its end, even without the list of terms', async t => {
  for (const losesTerms of [false, true]) {
    const site = await openSite(t, { hasBackup: true })
    rmSync(site.path('late/topics', metadataGroupKey), { recursive: true })
    site.copy(`early/topics/${metadataGroupKey}`, `late/topics/${metadataGroupKey}`)
    if (losesTerms) rmSync(site.path('late', orders, 'leader-epochs'))
    for (const index of [18, 19, 20]) damage(site, values[index]!)
    t.same((await site.salvage('late')).stdout.match(/(?<=orders partition 0: )offsets \d+ to \d+/g), [
      'offsets 20 to 20'
    ])
  }
})

t.test('a log from a backup that the cluster does not remember is listed as possibly undone', async t => {
  for (const folder of ['late', 'early']) {
    const site = await openSite(t, { hasBackup: true })
    {
      await using running = await site.start(folder)
      await running.run('topic create after-restart')
    }
    rmSync(site.path(folder, orders), { recursive: true })
    t.equal(
      /orders partition 0: .* rollback .* no note .* only if/.test((await site.salvage(folder)).stdout),
      folder === 'early'
    )
  }
})

t.test('a write that a power cut has torn ends the log, but other damage does not', async t => {
  const [disk, start] = [new RealDisk(), { offset: 0, segmentBase: 0, segmentSize: 0 } as LogPoint]
  for (
    const [zeros, hasSnapshot, losses] of [
      [512, false, /^offsets 26 to 38 .*\n.*its last write is torn$/],
      [512, true, /^offsets 26 to 32 .*$/],
      [60, false, /^offsets 26 to 26 .*$/]
    ] as const
  ) {
    const site = await openSite(t)
    const { state, sequence } = (await readCheckpoint(disk, site.path('late', orders), 0))!
    const checkpoint = new Checkpoint(disk, site.path('late', orders), 0, sequence)
    await checkpoint.write({ ...state, durable: start, written: start }, false).finally(() => checkpoint.close())
    // The newest segment has only one batch.
    const [newest, path] = globSync(site.path('late', orders, '*.log')).sort().reverse() as [string, string]
    for (const file of [newest, ...hasSnapshot ? [] : globSync(site.path('late', orders, '*.snapshot'))]) rmSync(file)
    writeFileSync(path, readFileSync(path).fill(0, 0, zeros))
    t.match((await site.salvage('late')).stdout.match(/(?<=^LOST.*0: ).*/gm)!.join('\n'), losses)
  }
})
