/** A decompression that fails for a passing reason must not be taken for a bad batch, by any of its callers. */
import t from 'tap'
import { BatchCheck } from '../../../src/actors/partition/writing/batch-check.ts'
import { Deduplication } from '../../../src/actors/partition/writing/deduplication.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { compactionConfig } from '../../../src/actors/partition/partition-config.ts'
import { batchCompressor } from '../../../src/broker/reactor/topic-compression.ts'
import { findTimestamp } from '../../../src/storage/log/reading/timestamp-search.ts'
import { unpack } from '../../../src/storage/pending/packs.ts'
import { withUnpacked } from '../../../src/protocol/record/codecs/unpack.ts'
import { Codec, compress, decompress } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { closeSegment, compact, directory, keyed, recordsIn, stored } from '../../storage/log/compaction-kit.ts'
import { LogHost } from '../../storage/log/kit.ts'
import { failOnce, noMemory } from './failing-codec.ts'

const timestamp = 1000
const two = [{ key: 'a', value: 'x' }, { key: 'b', value: 'y', timestampDelta: 5 }]
const shortages = [
  ['gzip', 'Z_MEM_ERROR', 'insufficient memory'],
  ['snappy', 'GenericFailure', 'Failed to create napi buffer'],
  ['lz4', 'GenericFailure', 'out of memory'],
  ['zstd', 'ZSTD_error_memory_allocation', 'Allocation error : not enough memory']
] as const

for (const [name, code, message] of shortages) {
  const codec = Codec[name]
  const batchOf = (records: readonly RecordInput[], payload = compress(codec, encodeRecords(records))): Uint8Array =>
    frameBatch({ records, attributes: codec, timestamp }, payload)

  t.test(`the library's own lack of memory is no format error (${name})`, async t => {
    failOnce(t, codec, Object.assign(new Error(message), { code }))
    t.throws(() => decompress(codec, compress(codec, Buffer.from('x')), 1), { name: 'Error', code })
  })

  t.test(`compaction fails its round, and brings no deleted key back (${name})`, async t => {
    const disk = new FaultyDisk()
    const host = await LogHost.open({ directory, disk })
    host.append(keyed([{ key: 'a', value: 'x' }]))
    host.append(batchOf([{ key: 'a', value: null }]))
    await closeSegment(host)
    failOnce(t, codec)
    t.match(await compact(host), { state: 'failed' })
    await compact(host)
    await compact(host, { purgeBelow: 2 })
    t.same(recordsIn(await stored(host, disk)), [])
  })

  t.test(`a producer's batch is not called invalid (${name})`, async t => {
    const compaction = compactionConfig(brokerConfig(), {})
    const limits = { compaction, checkRecords: true, timestampAfterMaxMs: Infinity, timestampBeforeMaxMs: Infinity }
    const check = new BatchCheck(wallMs => wallMs)
    const batch = batchOf(two)
    failOnce(t, codec)
    t.throws(() => check.check(batch, limits, timestamp), noMemory)
    t.equal(check.check(batch, limits, timestamp), ErrorCode.NONE)
    failOnce(t, codec)
    t.equal(batchCompressor(0, () => 0)(batch, name === 'gzip' ? 'zstd' : 'gzip'), batch, 'it keeps its own codec')
  })

  t.test(`a duplicate does not pass as new (${name})`, async t => {
    const deduplication = new Deduplication({ by: 'content', ttlMs: 1000, messagesMax: 10 })
    deduplication.take(batchOf(two), 0, timestamp)
    failOnce(t, codec)
    t.throws(() => deduplication.take(batchOf(two), 2, timestamp), noMemory)
    t.match(deduplication.take(batchOf(two), 2, timestamp), { count: 2 })
  })

  t.test(`the timestamps of a batch are guessed only if it is malformed (${name})`, async t => {
    const disk = new FaultyDisk()
    const host = await LogHost.open({ directory, disk })
    host.append(batchOf(two))
    host.append(batchOf([{ value: 'x' }, { value: 'y', timestampDelta: 9 }], Buffer.from('malformed')))
    await host.flush()
    const find = async (time: number) =>
      await findTimestamp(
        disk,
        host.log.timestampPlan(time, 4 as Offset),
        (codec, bytes, use) => withUnpacked(codec, bytes, 1000, use)
      )
    failOnce(t, codec)
    await t.rejects(find(timestamp + 5), noMemory)
    t.match([await find(timestamp + 5), await find(timestamp + 9)], [{ offset: 1 }, { offset: 2 }])
  })

  t.test(`a pack of delayed messages does not count as empty (${name})`, async t => {
    const content = compress(codec, Buffer.of(0, 0, 0, 1, 7))
    const pack = Buffer.of(0, 0, 0, content.length, ...content)
    failOnce(t, codec)
    t.throws(() => unpack(pack, codec, 1), noMemory)
    t.same(unpack(pack, codec, 1), [Buffer.of(7)])
  })
}
