/** No name in a backup and no link in a store leads to a file outside the store or the data folder. */
import { mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { readManifest, writeManifest } from '../../src/backup/catalog.ts'
import { Pruning } from '../../src/backup/copy/prune.ts'
import type { Manifest } from '../../src/backup/manifest.ts'
import { manifestName, spareOf } from '../../src/backup/names.ts'
import { getObject, putDocument, putObject } from '../../src/storage/objects/objects.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import { startBroker } from '../../src/index.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import { runHere } from '../cli/in-process.ts'
import { World } from './copy/kit.ts'
import { ordersId, sampleId, writeSample } from './restore/sample-backup.ts'

const filesIn = (folder: string): string[] => readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()

function writeOld (path: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, 'old')
  utimesSync(path, 1e9, 1e9)
}

async function setUp (t: Test) {
  const dir = t.testdir({ store: {}, elsewhere: {} })
  return { dir, elsewhere: join(dir, 'elsewhere'), store: await openStore(join(dir, 'store')) }
}

t.test('verify, repair and the restore call metadata damaged whose topic id leads outside', async t => {
  const { dir, store } = await setUp(t)
  const manifest = await writeSample(store)
  const verify = async () => await runHere(t, ['backup', 'verify', '--store', store.url])
  t.equal((await verify()).code, 0)
  const bytes = Buffer.from(await getObject(store, manifest.metadata))
  bytes.write('../../outside'.padEnd(ordersId.length, 'x'), bytes.indexOf(ordersId))
  const metadata = { ...manifest.metadata, ...await putObject(store, manifest.metadata.name, [bytes]) }
  await writeManifest(store, { ...manifest, metadata })
  const cause = /topic id "..\/..\/outsidex+" cannot be part of a path/
  t.match(await verify(), { code: 8, stdout: cause })
  t.match(await runHere(t, ['backup', 'repair', '--store', store.url]), { code: 8, stderr: cause })
  const options = { dataDir: join(dir, 'data'), restoreFrom: store.url, restoreBackup: sampleId }
  await t.rejects(startBroker({ ...options, port: 0, loggingLevel: 'fatal' }), { problem: 'damaged', message: cause })
  t.same([readdirSync(dir).sort(), filesIn(join(dir, 'data/topics'))], [['data', 'elsewhere', 'store'], []])
})

t.test('a manifest is damaged if one of its ids, names or offsets leads outside', async t => {
  const { store } = await setUp(t)
  const manifest = await writeSample(store)
  const [copy] = manifest.partitions
  const name = manifestName(manifest.clusterId, manifest.id)
  await store.remove(spareOf(name))
  for (const text of ['../x', '..\\x', '/x', 'C:x', 'a/.. /x', 'a\0']) {
    const copies = [
      ...['topicId', 'partition', 'firstOffset', 'logStart', 'end'].map(field => ({ [field]: text })),
      { firstOffset: [text] },
      { state: { ...copy!.state, name: text } },
      { chunks: [{ ...copy!.chunks[0], name: text }] }
    ]
    const changes = [
      { id: text },
      { clusterId: text },
      ...['name', 'end'].map(field => ({ metadata: { ...manifest.metadata, [field]: text } })),
      ...copies.map(fields => ({ partitions: [{ ...copy, ...fields }] }))
    ]
    const outcomes: unknown[] = []
    for (const change of changes) {
      await putDocument(store, name, { ...manifest, ...change } as Manifest)
      outcomes.push(await readManifest(store).catch(error => error))
    }
    t.match(
      outcomes,
      changes.map(() => ({ problem: 'damaged', message: /cannot be part of a path/ })),
      JSON.stringify(text)
    )
    for (const work of [store.get(text), store.put(text, []), store.remove(text), store.list(`${text}/`)].map(settle)) {
      t.match(await work, { problem: 'damaged', message: /lies outside/ })
    }
  }
})

const settle = async (work: Promise<unknown> | AsyncIterable<unknown>): Promise<unknown> =>
  await (work instanceof Promise ? work : Array.fromAsync(work)).catch(error => error)

t.test('a store may be a link, but changes nothing behind one that it contains', async t => {
  const { dir, elsewhere } = await setUp(t)
  symlinkSync(join(dir, 'store'), join(dir, 'link'))
  const store = await openStore(join(dir, 'link'))
  await store.put('data/own', [Buffer.from('own')])
  t.equal(String(Buffer.from((await store.get('data/own'))!)), 'own')
  writeOld(join(elsewhere, 'sub/file'))
  symlinkSync(elsewhere, join(store.url, 'data/folder'))
  symlinkSync(join(elsewhere, 'sub/file'), join(store.url, 'data/file'))
  symlinkSync('/dev/zero', join(store.url, 'endless'))
  await t.rejects(store.get('endless'), { problem: 'damaged', message: /is a special file/ })
  t.equal(String(Buffer.from((await store.get('data/folder/sub/file'))!)), 'old')
  const refused = await Promise.all(
    [store.put('data/folder/new/file', []), store.remove('data/folder/sub/file')].map(settle)
  )
  t.match(refused, refused.map(() => ({ problem: 'damaged', message: /is a symbolic link/ })))
  t.same((await Array.fromAsync(store.list('data/'), ({ name }) => name)).sort(), [
    'data/file',
    'data/folder',
    'data/own'
  ])
  await store.put('data/file', [Buffer.from('new')])
  await store.remove('data/folder')
  t.same([filesIn(elsewhere), readFileSync(join(elsewhere, 'sub/file'), 'utf8')], [['sub', join('sub', 'file')], 'old'])
})

t.test("pruning removes only the store's own objects, and nothing behind a link", async t => {
  const { store, elsewhere } = await setUp(t)
  const world = new World()
  const { manifest } = await world.backUp({ store })
  const chunk = '0-9-0123456789abcdef'
  const unused = [
    `data/first/gone-0/${chunk}`,
    `data/first/gone-0/${chunk}.damaged`,
    `data/first/gone-0/${chunk}.1f.tmp`
  ]
  const foreign = ['data', 'spares', 'drafts', 'removed', 'backups'].flatMap(top =>
    ['notes.txt', 'notes.tmp', 'mine-1/notes.txt'].map(name => `${top}/first/${name}`)
  )
  for (const name of [...unused, ...foreign]) writeOld(join(store.url, name))
  writeOld(join(elsewhere, chunk))
  symlinkSync(elsewhere, join(store.url, 'data/first/linked-0'))
  await world.backUp({ store, keep: 5 })
  const left = filesIn(store.url)
  t.same([...unused, ...foreign].filter(name => left.includes(join(name))), foreign)
  t.same(filesIn(elsewhere), [chunk])

  renameSync(join(store.url, 'data/first'), join(elsewhere, 'first'))
  symlinkSync(join(elsewhere, 'first'), join(store.url, 'data/first'))
  writeOld(join(store.url, unused[0]!))
  const before = filesIn(elsewhere)
  await t.rejects(new Pruning(store, manifest).run(5), { problem: 'damaged', message: /first is a symbolic link/ })
  t.same((await verifyBackup(store, manifest, () => {})).problems, [], 'a moved folder stays readable')
  t.same(filesIn(elsewhere), before)
})
