/** The buffers through which large reads arrive, and large files are written. */
import { randomBytes } from 'node:crypto'
import t from 'tap'
import { ResponseBuffers } from '../../../src/backup/copy/response-buffers.ts'
import { DirectWrites } from '../../../src/storage/objects/direct-writes.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { shrinkChunks } from './kit.ts'

t.test('only recycled buffers are used again', async t => {
  t.teardown(shrinkChunks())
  const buffers = new ResponseBuffers()
  const next = (): Buffer => buffers.memory(1000)!
  const first = next()
  for (const bytes of [first.subarray(50), first, Buffer.alloc(10)]) buffers.recycle(bytes)
  t.equal(next().buffer, first.buffer)
  t.not(next().buffer, first.buffer)
})

t.test('a folder stores large objects of any length exactly', async t => {
  const store = await openStore(t.testdir())
  await Promise.all([[2 ** 22], [2 ** 22, 1], [1_000_001, 0, 8_000_000, 77]].map(async (sizes, index) => {
    const parts = sizes.map(bytes => randomBytes(bytes))
    await store.put(`data/${index}`, parts)
    t.ok(Buffer.concat(parts).equals((await store.get(`data/${index}`))!))
  }))
})

t.test('direct writes give way to ordinary ones on a full disk, and where they are unsupported', async t => {
  const direct = new DirectWrites()
  const write = async (open: Parameters<DirectWrites['write']>[2]): Promise<boolean> =>
    await direct.write([new Uint8Array(2 ** 22)], 2 ** 22, open)
  const failing = (code: string) => async () => await Promise.reject(Object.assign(new Error(code), { code }))
  const full = { write: async () => ({ bytesWritten: 4096 }), truncate: async () => {}, close: async () => {} }
  t.equal(await write(async () => full), false)
  await t.rejects(write(failing('EIO')), /EIO/)
  t.equal(await write(failing('EINVAL')), false)
  t.equal(await write(failing('EIO')), false, 'they are not tried again')
})
