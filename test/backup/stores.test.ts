/** Tests the folder store, the ways to name a store, and the checks of stored objects. */
import { existsSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { listBackups, readManifest, writeManifest } from '../../src/backup/catalog.ts'
import type { Manifest } from '../../src/backup/manifest.ts'
import { newBackupId } from '../../src/backup/names.ts'
import { getDocument, getObject, putDocument, putObject } from '../../src/storage/objects/objects.ts'
import { checkPresent } from '../../src/backup/manifest-objects.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { featureRange } from '../../src/protocol/domain/versions.ts'
import { freePort } from '../support/ports.ts'
import { checkStore } from './store-contract.ts'

t.test('a folder store keeps objects for its owner alone', async t => {
  const root = join(t.testdir(), 'new', 'my störe')
  await t.rejects(openStore(root), { problem: 'notFound', message: /does not exist/ })
  const store = await openStore(root, { create: true })
  await checkStore(t, store)
  t.same(['', 'data', 'data/ab/other'].map(name => statSync(join(root, name)).mode & 0o777), [0o700, 0o700, 0o600])
  t.notOk(existsSync(join(root, 'data/a')), 'empty folders are removed')
  for (const spelling of [`${root}/`, ` ${root}\n`, relative('.', root), pathToFileURL(root).href]) {
    t.equal((await openStore(spelling)).url, root)
  }
  await t.rejects(openStore(join(root, 'data/ab/other'), { create: true }), /is a file/)
  await t.rejects(store.get('../outside'), /lies outside/)
})

t.test("a colon does not make a folder's name a URL", async t => {
  for (const name of ['backup-2026-12-28T10:00', 'monday:full/ringmq']) {
    await t.rejects(openStore(name), { problem: 'notFound', message: `${resolve(name)} does not exist` })
  }
})

t.test("a folder's listing finds the successor of a file that vanishes meanwhile", async t => {
  const store = await openStore(t.testdir({ drafts: { a: '', b: '' } }))
  const names: string[] = []
  for await (const { name } of store.list('drafts/')) {
    if (names.push(name) > 1) continue
    await store.put('drafts/c', [])
    for (const old of ['drafts/a', 'drafts/b']) await store.remove(old)
  }
  t.same(names.slice(1), ['drafts/c'])
})

t.test('an invalid store is refused with the cause, and without its secret', async t => {
  const env = { AWS_ENDPOINT_URL: `http://127.0.0.1:${await freePort()}` }
  for (
    const [url, cause] of [
      ['', /folder's path/],
      ['s3:/bucket', /folder's path/],
      ['s3//bucket', /folder's path/],
      ['s3:bucket', /folder's path/],
      ['minio://bucket', /folder's path/],
      [`${env.AWS_ENDPOINT_URL}/bucket`, /AWS_ENDPOINT_URL/],
      ['file://backups', /absolute path/],
      ['s3://', /s3:\/\/BUCKET/],
      ['s3://key:hunter2@bucket', /must not contain credentials/],
      ['s3://key:hunter2/more@bucket', /must not contain credentials/],
      ['s3://bucket?secret=hunter2', /only option/],
      ['s3://bucket', /needs AWS_ACCESS_KEY_ID/]
    ] as const
  ) {
    const error = await openStore(url, { create: true, env }).catch(error => error)
    t.match(error, { problem: 'usage', message: cause }, url)
    t.notMatch(error.message, 'hunter2')
  }
})

t.test('a document may be reformatted, but not changed', async t => {
  const store = await openStore(t.testdir())
  await putDocument(store, 'a.json', { topic: 'é', end: 7 })
  const text = Buffer.from((await store.get('a.json'))!).toString()
  const read = async (edited: string): Promise<unknown> => {
    await store.put('a.json', [Buffer.from(edited)])
    return await getDocument(store, 'a.json')
  }
  t.same(await read(`\ufeff${JSON.stringify(JSON.parse(text), null, 2).replaceAll('\n', '\r\n')}`), {
    topic: 'é',
    end: 7
  })
  for (const edited of [text.replace('"end":7', '"end":8'), text.slice(0, -9), '', 'null', '{}']) {
    await t.rejects(read(edited), { problem: 'damaged', message: /a\.json is damaged/ })
  }
  await t.rejects(read(text.replace('"format":1', '"format":3')), { problem: 'rejected', message: /newer version/ })
})

t.test('the catalog finds backups, and names what is wrong with one', async t => {
  const store = await openStore(t.testdir())
  await t.rejects(readManifest(store), /holds no backup$/)
  const random = seededRandom(1)
  const metadata = await putObject(store, 'data/b/metadata/state-1', [Buffer.from('state')])
  const manifests = ['b', 'a'].map((clusterId, index) => {
    const id = newBackupId(1.8e12 + index, random)
    return { id, clusterId, featureLevel: featureRange.max + index, metadata, partitions: [] } as unknown as Manifest
  })
  for (const manifest of manifests) await writeManifest(store, manifest)
  await store.put('backups/b/.DS_Store', [])
  const [older, newer] = manifests as [Manifest, Manifest]
  t.same((await listBackups(store)).map(({ id }) => id), [older.id, newer.id])
  t.same(await readManifest(store, older.id), older)
  await t.rejects(readManifest(store), { problem: 'rejected', message: /newer version/ })
  await t.rejects(readManifest(store, 'other'), { problem: 'notFound', message: `${newer.id}, ${older.id}` })

  await checkPresent(store, older)
  await store.put(metadata.name, [Buffer.from('stale')])
  await t.rejects(getObject(store, metadata), /state-1 is damaged/)
  await store.put(metadata.name, [])
  await t.rejects(checkPresent(store, older), /0 bytes instead of 5/)
  await store.remove(metadata.name)
  await t.rejects(checkPresent(store, older), /state-1 is missing/)
})
