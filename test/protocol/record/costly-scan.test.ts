/** A scan of a segment shares its thread, however much the segment's batches grow when they are unpacked. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { pauseWork, scanFile } from '../../../src/storage/log/recovery/scan.ts'
import { Codec, compress, excessWork } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'

t.test('the event loop turns between costly batches', async t => {
  const [count, valueBytes] = [5, pauseWork + 2 ** 20]
  const records = [{ value: Buffer.alloc(valueBytes) }]
  const payload = compress(Codec.zstd, encodeRecords(records))
  const batchAt = (baseOffset: number) => frameBatch({ records, baseOffset, attributes: Codec.zstd }, payload)
  const bytes = Buffer.concat(Array.from({ length: count }, (_, offset) => batchAt(offset)))
  const path = join(t.testdir(), '0.log')
  writeFileSync(path, bytes)
  const range = { fromPosition: 0, fromOffset: 0 as Offset, toPosition: bytes.length }
  const scan = scanFile(new RealDisk(), { path, ...range, indexIntervalBytes: 4096, proofDistance: 0, untimedMs: 0 })
  const workAtTurns = new Set([excessWork()])
  while (await Promise.race([scan, setImmediate()]) === undefined) workAtTurns.add(excessWork())
  t.equal((await scan).endOffset, count)
  t.equal(workAtTurns.size, count + 1)
})
