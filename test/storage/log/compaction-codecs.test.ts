// own process: it needs one in which no codec has been loaded yet
import { registerHooks } from 'node:module'
import t from 'tap'
import { Codec } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { closeSegment, compact, directory, keyed, recordsIn, stored } from './compaction-kit.ts'
import { LogHost } from './kit.ts'

t.test('a codec that fails to load for a moment brings no deleted key back', async t => {
  const records = [{ key: 'a', value: 'x' }]
  const plain = encodeRecords(records)
  // A snappy block of one literal needs no library to write. With a count of four bytes, only the library reads it.
  const packed = Uint8Array.of(plain.length, 63 << 2, plain.length - 1, 0, 0, 0, ...plain)
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk })
  host.append(frameBatch({ records, attributes: Codec.snappy, timestamp: 1000 }, packed))
  host.append(keyed([{ key: 'a', value: null }]))
  await closeSegment(host)
  const hooks = registerHooks({
    resolve: (name, context, next) => {
      if (name === 'snappy') throw Object.assign(new Error('too many open files'), { code: 'EMFILE' })
      return next(name, context)
    }
  })
  t.match(await compact(host), { state: 'failed' })
  hooks.deregister()
  await compact(host)
  await compact(host, { purgeBelow: 2 })
  t.same(recordsIn(await stored(host, disk)), [])
})
