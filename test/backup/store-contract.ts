/** What every kind of store must do. */
import { randomBytes } from 'node:crypto'
import type { Test } from 'tap'
import type { Store } from '../../src/storage/objects/store.ts'

export async function namesIn (store: Store, folder: string): Promise<string[]> {
  return (await Array.fromAsync(store.list(folder), ({ name }) => name)).sort()
}

export async function checkStore (t: Test, store: Store): Promise<void> {
  const parts = [randomBytes(3 << 20), new Uint8Array(0), new Uint8Array(randomBytes(100)).subarray(10, 20)]
  await store.put('data/a/-0/one', parts)
  await store.put('data/a/empty', [])
  for (let repeat = 0; repeat < 2; repeat++) await store.put('data/ab/other', [Buffer.from('new')])
  t.ok(Buffer.concat(parts).equals((await store.get('data/a/-0/one'))!))
  t.equal((await store.get('data/a/empty'))?.length, 0)
  t.equal(Buffer.from((await store.get('data/ab/other'))!).toString(), 'new')
  t.equal(await store.get('data/a/none'), undefined)
  t.same(await namesIn(store, 'data/a/'), ['data/a/-0/one', 'data/a/empty'])
  t.same(await namesIn(store, 'none/'), [])
  const [listed] = await Array.fromAsync(store.list('data/ab/'))
  t.equal(listed!.bytes, 3)
  t.ok(Math.abs(listed!.modifiedMs - Date.now()) < 1_800_000)
  for (const name of ['data/a/-0/one', 'data/a/-0/one', 'data/a/empty']) await store.remove(name)
  t.same(await namesIn(store, 'data/'), ['data/ab/other'])

  const spanned = ['span/1', 'span/3', 'span/5']
  for (const name of spanned) await store.put(name, [Buffer.from('damaged')])
  await store.put('span/3', [Buffer.from('new')], undefined, true)
  const within = await Array.fromAsync(store.list('span/', undefined, { after: 'span/2', before: 'span/4' }))
  t.has(within, [{ name: 'span/3', bytes: 'new'.length }])
  for (const name of spanned) await store.remove(name)
}
