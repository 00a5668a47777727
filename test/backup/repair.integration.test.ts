/** A backup with damaged files is repaired, and a real broker restores what is left. */
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { readManifest } from '../../src/backup/catalog.ts'
import type { Loss } from '../../src/backup/losses.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import { RingMQ } from '../../src/index.ts'
import { openBroker, temporaryFolder } from '../broker/kit.ts'
import { Site } from './salvage/kit.ts'
import { ringmq } from '../cli/kit.ts'

t.test('a repair loses only what the damaged files held', async t => {
  const folder = await temporaryFolder(t)
  const store = join(folder, 'store')
  const backup = async (...words: string[]) => await ringmq(['backup', ...words, '--store', store, '--json'])
  const original = await openBroker(t, { dataDir: join(folder, 'original'), threads: 1 })
  await using before = new RingMQ({ brokers: original.address })
  const topics = ['first', 'middle', 'last', 'all']
  // Each backup adds one chunk to each partition.
  for (const value of ['a', 'b', 'c']) {
    for (const topic of topics) await before.producer().send({ topic, partition: 0, value })
    await before.jobs().put('mail', value)
    if (value === 'c') await before.jobs().delete(2)
    t.equal((await backup('create', '--broker', original.address)).code, 0)
  }
  const { partitions } = await readManifest(await openStore(store))
  const copyOf = (name: string) => partitions.find(({ topic, partition }) => topic === name && partition === 0)!
  await rm(join(store, copyOf('first').chunks[0]!.name))
  await writeFile(join(store, copyOf('middle').chunks[1]!.name), 'changed')
  await rm(join(store, copyOf('last').chunks[2]!.name))
  await rm(join(store, copyOf('all').state.name))
  await rm(join(store, copyOf('__jobs').chunks[1]!.name))

  const { id, losses } = JSON.parse(String((await backup('repair')).stdout))
  t.same((losses as Loss[]).filter(({ kind }) => kind === 'offsets').map(({ topic }) => topic).sort(), [
    '__jobs',
    'first',
    'last',
    'middle'
  ])
  t.match(JSON.parse(String((await backup('verify')).stdout)), { id, intact: true })

  const restored = await openBroker(t, {
    dataDir: join(folder, 'new'),
    threads: 1,
    restoreFrom: store,
    restoreBackup: id
  })
  await using after = new RingMQ({ brokers: restored.address })
  for (const [topic, expected] of Object.entries({ first: 'bcd', middle: 'acd', last: 'abd', all: 'abcd' })) {
    await after.producer().send({ topic, partition: 0, value: 'd' })
    let values = ''
    for await (const { value } of after.reader({ topic, from: 'earliest' })) {
      if ((values += String(value)).endsWith('d')) break
    }
    t.equal(values, expected, topic)
  }
  for (const body of ['a', 'c']) {
    const job = (await after.jobs().reserve('mail'))!
    t.equal(String(job.body), body)
    await after.jobs().delete(job)
  }
})

t.test('the snapshots of partitions, the metadata or all objects are lost, and commands name the loss', async t => {
  const site = await Site.open(t)
  await using running = await site.start('data')
  const backUp = async (...lines: string[]) => {
    for (const line of [...lines, 'backup create']) await running.run(line)
    return await readManifest(await openStore(site.store))
  }
  const remove = async ({ name }: { name: string }) => await rm(join(site.store, name), { force: true })
  const repair = async () => JSON.parse((await site.run('backup repair --json')).stdout).id as string
  await running.sdk.producer({ transactionalId: 'shop' }).transaction(tx => tx.send({ topic: 'orders', value: 'a' }))
  const commit = 'group reset-offsets --group billing --topic orders --to-latest --execute'
  const older = await backUp('produce deleted a', commit)
  const newer = await backUp('topic delete deleted', 'produce orders b', 'produce recent c', commit)

  for (const { state } of newer.partitions) await remove(state)
  t.match((await site.run('backup list')).stdout, `DAMAGED in ${newer.partitions.length} files`)
  t.match((await running.run('backup replay --topic orders --as again')).stdout, 'replayed 2 messages')

  await remove(newer.metadata)
  const id = await repair()
  t.equal((await readManifest(await openStore(site.store), id)).keepsCut, false)
  const loss = new RegExp(`LOST {2}the metadata.* after the backup ${older.id}, which is \\d+ (s|min) older`)
  for (const line of ['backup list', 'backup verify']) t.match((await site.run(line)).stdout, loss)
  t.match((await running.run('backup replay --topic recent --as recent-2')).stderr, loss)
  await using restored = await site.restore(id)
  t.same([await restored.values('orders'), await restored.values('recent')], [['a', 'b'], ['c']])
  t.notMatch((await restored.run('topic list')).stdout, 'deleted', 'a topic was deleted after the metadata')
  t.match((await restored.run('group describe billing')).stdout, 'orders')

  await remove(older.metadata)
  await writeFile(join(site.store, 'backups', newer.clusterId, `${id}.json`), '{')
  await rm(join(site.store, 'spares'), { recursive: true })
  await using bare = await site.restore(await repair())
  t.same(await bare.values('orders'), ['a', 'b'])
  t.notMatch((await site.run('backup verify')).stdout, 'all topics', 'the original replaces its damaged repair')

  await rm(join(site.store, 'data'), { recursive: true })
  t.match(await site.attempt('backup repair'), { code: 8, stderr: /is it a complete copy/ })
})

t.test('the only backup survives the damage or loss of its manifest', async t => {
  const site = await Site.open(t)
  await using running = await site.start('data')
  await running.run('produce orders a')
  const { id, clusterId } = JSON.parse((await running.run('backup create --json')).stdout)
  const pathOf = (id: string): string => join(site.store, 'backups', clusterId, `${id}.json`)
  await rm(pathOf(id))
  const { stdout, stderr } = await site.run('backup repair --json')
  t.match(stderr, `the manifest of backup ${id} is missing`)
  const repaired = JSON.parse(stdout)
  t.same(repaired.losses, [])

  await writeFile(pathOf(repaired.id), '{')
  await using restored = await site.restore(repaired.id)
  t.same(await restored.values('orders'), ['a'])
  t.match((await site.run('backup repair')).stdout, /^made backup/)
  t.match((await site.run('backup verify')).stdout, /^backup .* is intact/)

  const newest = JSON.parse((await running.run('backup create --json')).stdout).id
  await rm(pathOf(newest))
  t.match((await site.run('backup verify')).stderr, `the newer backup ${newest} has lost its manifest`)
})

t.test('a lost manifest, snapshot or chunk returns, and the next repair becomes the newest backup', async t => {
  const site = await Site.open(t)
  await using running = await site.start('data')
  const commit = 'group reset-offsets --group billing --topic orders --to-latest --execute'
  for (const value of ['a', 'b']) {
    for (const line of [`topic create ${value}`, `produce orders ${value}`, commit, 'backup create']) {
      await running.run(line)
    }
  }
  await rm(join(site.store, 'spares'), { recursive: true })
  const { id, clusterId, metadata, partitions } = await readManifest(await openStore(site.store))
  const json = async (line: string) => JSON.parse((await site.run(`backup ${line} --json`)).stdout)
  const groups = partitions.filter(({ topic }) => topic === '__consumer_offsets').sort((a, b) => b.end - a.end)[0]!
  const chunk = partitions.find(({ topic }) => topic === 'orders')!.chunks.at(-1)!
  site.copy('store', 'intact')
  for (const name of [`backups/${clusterId}/${id}.json`, metadata.name, groups.state.name, chunk.name]) {
    for (const again of ['repair', `repair ${id}`]) {
      await rm(site.store, { recursive: true })
      site.copy('intact', 'store')
      await writeFile(join(site.store, name), '{')
      t.match(await site.attempt('backup verify'), { code: 8, stderr: / backup repair .*--store / })
      await json('repair')
      const lossy = await json(`repair ${id}`)
      t.not(lossy.losses.length, 0, name)
      t.same(await json('repair'), lossy, 'the later repair is the newest, and needs no other')
      await writeFile(join(site.store, name), await readFile(site.path('intact', name)))
      const whole = await json(again)
      t.same(whole.losses, [], `${again} with ${name}`)
      t.same(await json('repair'), whole)
    }
  }

  const newest = await json('verify')
  await using other = await site.start('other')
  await other.run('backup create')
  t.match((await site.run('backup repair')).stderr, `for cluster ${clusterId}, give the id ${newest.id}`)
})
