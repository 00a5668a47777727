/**
 * The whole log against a plain array of batches: any sequence of appends, flushes, reads, cuts, crashes and restarts.
 */
import t from 'tap'
import fc from '../../support/properties.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import type { FlushMode } from '../../../src/storage/log/log.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, type BatchSeen, LogHost, readAll, readFrom } from './kit.ts'

const directory = '/data/topics/t-0'

type Step =
  { do: 'append', records: number, bytes: number } |
  { do: 'flush' } |
  { do: 'start-flush' } |
  { do: 'checkpoint' } |
  { do: 'maintain' } |
  { do: 'read', at: number, maxBytes: number } |
  { do: 'truncate', at: number, older: boolean } |
  { do: 'delete', at: number } |
  { do: 'retention' } |
  { do: 'configure', flush: FlushMode } |
  { do: 'crash' } |
  { do: 'kill' } |
  { do: 'close' } |
  { do: 'fail-sync' } |
  { do: 'fill' }

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({
      do: fc.constant('append' as const),
      records: fc.integer({ min: 1, max: 9 }),
      bytes: fc.oneof(fc.integer({ min: 0, max: 300 }), fc.integer({ min: 500, max: 3000 }))
    })
  },
  { weight: 6, arbitrary: fc.constant({ do: 'flush' as const }) },
  { weight: 3, arbitrary: fc.constant({ do: 'start-flush' as const }) },
  { weight: 2, arbitrary: fc.constant({ do: 'checkpoint' as const }) },
  { weight: 2, arbitrary: fc.constant({ do: 'maintain' as const }) },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('read' as const),
      at: fc.double({ min: 0, max: 1, noNaN: true }),
      maxBytes: fc.integer({ min: 1, max: 20000 })
    })
  },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('truncate' as const),
      at: fc.double({ min: 0, max: 1, noNaN: true }),
      older: fc.boolean()
    })
  },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('delete' as const), at: fc.double({ min: 0, max: 1, noNaN: true }) })
  },
  { weight: 1, arbitrary: fc.constant({ do: 'retention' as const }) },
  { weight: 2, arbitrary: fc.constant({ do: 'crash' as const }) },
  { weight: 2, arbitrary: fc.constant({ do: 'kill' as const }) },
  { weight: 1, arbitrary: fc.constant({ do: 'close' as const }) },
  { weight: 1, arbitrary: fc.constant({ do: 'fail-sync' as const }) },
  { weight: 1, arbitrary: fc.constant({ do: 'fill' as const }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('configure' as const),
      flush: fc.constantFrom('always' as const, 'interval' as const, 'os' as const)
    })
  }
)

interface ModelBatch extends BatchSeen {
  readonly term: number
}

class Model {
  batches: ModelBatch[] = []
  /** Refused after they were handed over, and perhaps still in the file. */
  ghosts: ModelBatch[] = []
  /** Everything below was acknowledged as durable, and must survive what the flush mode promises. */
  durableEnd = 0
  /** Everything below was acknowledged under `always`, and survives a loss of power too. */
  syncedEnd = 0
  start = 0

  get end (): number {
    return this.batches.at(-1)?.next ?? 0
  }

  cutTo (end: number): void {
    this.batches = this.batches.filter(batch => batch.next <= end)
    this.durableEnd = Math.min(this.durableEnd, end)
    this.syncedEnd = Math.min(this.syncedEnd, end)
  }
}

async function runSteps (steps: readonly Step[], firstFlush: FlushMode, seed: number): Promise<void> {
  let flush = firstFlush
  let disk = new FaultyDisk({ random: seededRandom(seed) })
  const pool = new BlockPool(16 * 1024, 1024)
  const model = new Model()
  let term = 1
  let newestTerm = 1
  let boot = 1
  let fill = 0
  let nowMs = 0
  let configuredEnd = 0
  let config = {
    flush,
    segmentBytesMax: 6000,
    indexIntervalBytes: 700,
    flushIntervalMs: 5,
    retentionMs: -1,
    retentionBytes: 9000,
    segmentMs: 1e15,
    isCompacted: false
  }
  let host = await LogHost.open({ directory, disk, pool, config, bootId: 'boot1' })
  let reader = new SegmentReader({ disk, filesMax: 3, bufferBytesMax: () => 65536 })

  const reopen = async (lossy: boolean): Promise<void> => {
    const distrusted = host.log.failure !== undefined
    reader = new SegmentReader({ disk, filesMax: 3, bufferBytesMax: () => 65536 })
    const replayed: number[] = []
    host = await LogHost.open({
      directory,
      disk,
      pool: new BlockPool(16 * 1024, 1024),
      config,
      bootId: `boot${boot}`,
      replay: {
        snapshot () {},
        batch: bytes => {
          replayed.push(bytes.length)
        }
      }
    })
    const end = host.log.logEndOffset
    const kept = lossy ? model.syncedEnd : model.durableEnd
    if (end < kept) throw new Error(`durable batches are lost: ${end} of ${kept}`)
    // What was refused and not yet cut may come back, like anything that nobody was told about.
    model.batches.push(...model.ghosts)
    model.ghosts = []
    if (end > model.end || (end !== model.start && !model.batches.some(batch => batch.next === end) && end !== 0)) {
      fail()
    }
    model.cutTo(end)
    configuredEnd = 0
    if (host.log.logStartOffset > end) fail()
    model.durableEnd = end
    host.log.advanceHighWatermark(end)
    if (host.log.logStartOffset < model.start && !distrusted) fail()
    model.start = host.log.logStartOffset
    await compareAll()
    term = ++newestTerm
  }
  const fail = (): never => {
    throw new Error('log and model differ')
  }
  const compareAll = async (): Promise<void> => {
    const seen = await readAll(host, reader)
    const expected = model.batches.filter(batch =>
      batch.next > host.log.logStartOffset && batch.base < host.log.highWatermark
    )
    if (seen.length !== expected.length) throw new Error(`${seen.length} batches, expected ${expected.length}`)
    seen.forEach((batch, index) => {
      if (!Buffer.from(batch.bytes).equals(expected[index]!.bytes)) fail()
    })
  }
  const settleRejection = async (): Promise<void> => {
    for (let i = 0; i < 50 && host.log.rejection !== undefined; i++) {
      if (host.log.rejection === 'broken') {
        // What a failed sync left in the page cache is trusted by whoever opens the log again: see
        // docs/internals/storage.md, "Limits".
        disk.fault = undefined
        await host.log.close()
        boot++
        disk = disk.crash()
        return await reopen(true)
      }
      host.log.maintain(nowMs += 10, host)
      const before = host.events.length
      await host.settle(() => host.log.rejection === undefined || host.events.length > before)
    }
    if (host.log.rejection !== undefined) fail()
  }
  const syncModel = (): void => {
    configuredEnd = Math.min(configuredEnd, host.log.logEndOffset)
    if (host.log.rejection === undefined) model.ghosts = []
    if (host.log.logEndOffset < model.end) {
      model.ghosts = [...model.batches.filter(batch => batch.next > host.log.logEndOffset), ...model.ghosts]
      model.cutTo(host.log.logEndOffset)
    }
    model.durableEnd = Math.max(Math.min(model.durableEnd, model.end), host.log.durableEndOffset)
    if (flush === 'always' && host.log.durableEndOffset > configuredEnd) {
      model.syncedEnd = Math.max(model.syncedEnd, host.log.durableEndOffset)
    }
    host.log.advanceHighWatermark(host.log.durableEndOffset)
  }

  for (const one of steps) {
    host.drain()
    syncModel()
    if (host.log.rejection !== undefined) {
      await settleRejection()
      syncModel()
    }
    switch (one.do) {
      case 'append': {
        const batch = batchOf(one.records, one.bytes, 1000 + fill, String.fromCharCode(97 + fill++ % 26))
        const base = host.append(batch, term)
        if (base !== model.end) throw new Error(`base ${base}, expected ${model.end}`)
        stamp(batch, 0, base, term)
        model.batches.push({ base, next: base + one.records, bytes: batch, term })
        break
      }
      case 'flush':
        host.log.flush(host)
        await host.settle(() => host.log.durableEndOffset === host.log.logEndOffset || host.log.rejection !== undefined)
        break
      case 'start-flush':
        host.log.flush(host)
        host.drain()
        break
      case 'checkpoint':
        host.log.checkpoint(host, { offset: host.log.durableEndOffset, bytes: new Uint8Array(3) })
        host.drain()
        break
      case 'maintain':
        host.log.maintain(nowMs += 10, host)
        host.drain()
        break
      case 'read': {
        const offset = Math.floor(host.log.logStartOffset + one.at * (host.log.highWatermark - host.log.logStartOffset))
        const seen = await readFrom(host, reader, offset, one.maxBytes)
        if (offset >= host.log.highWatermark) {
          if (seen.length > 0) fail()
          break
        }
        const from = model.batches.findIndex(batch => batch.next > offset)
        if (seen.length === 0) throw new Error(`nothing at ${offset}`)
        seen.forEach((batch, index) => {
          if (!Buffer.from(batch.bytes).equals(model.batches[from + index]!.bytes)) fail()
        })
        if (seen.length > 1 && seen.reduce((sum, batch) => sum + batch.bytes.length, 0) > one.maxBytes) fail()
        if (seen.at(-1)!.next > host.log.highWatermark) fail()
        break
      }
      case 'truncate': {
        const from = host.log.highWatermark
        const candidates = [from, ...model.batches.filter(batch => batch.next > from).map(batch => batch.next)]
        const offset = candidates[Math.floor(one.at * (candidates.length - 1))]!
        host.log.truncate(offset as Offset, host)
        await host.settle(() => host.log.rejection !== 'truncating')
        if (host.log.rejection === undefined && host.log.logEndOffset !== offset) {
          throw new Error(`end ${host.log.logEndOffset}, expected ${offset}`)
        }
        model.durableEnd = Math.min(model.durableEnd, offset)
        model.syncedEnd = Math.min(model.syncedEnd, offset)
        if (host.log.rejection === undefined) model.cutTo(host.log.logEndOffset)
        // The next leader may first bring what is older than that which was cut.
        term = one.older ? host.log.lastTerm + 1 : newestTerm + 1
        newestTerm = Math.max(newestTerm, term)
        break
      }
      case 'delete': {
        const offset = Math.floor(
          host.log.logStartOffset + one.at * (host.log.highWatermark - host.log.logStartOffset)
        ) as Offset
        disk.fault = undefined
        host.log.deleteBefore(offset, host)
        for (let i = 0; i < 5 && host.log.logStartOffset < offset; i++) {
          const before = host.events.length
          await host.settle(() => host.log.logStartOffset >= offset || host.events.length > before)
          host.log.maintain(nowMs += 10, host)
        }
        if (host.log.logStartOffset < offset) fail()
        model.start = host.log.logStartOffset
        break
      }
      case 'retention':
        host.log.applyRetention(nowMs, host)
        host.drain()
        if (host.log.logStartOffset < model.start) fail()
        model.start = host.log.logStartOffset
        break
      case 'configure':
        configuredEnd = host.log.durableEndOffset
        flush = one.flush
        config = { ...config, flush }
        host.log.configure(config)
        break
      case 'crash': {
        syncModel()
        boot++
        disk.fault = undefined
        disk = disk.crash()
        await reopen(true)
        break
      }
      case 'kill': {
        disk.fault = undefined
        // After a failed sync the page cache holds what the disk does not, and nobody but the killed process knew.
        const suspect = host.log.failure !== undefined
        if (suspect) boot++
        disk = suspect ? disk.crash() : disk.kill()
        await reopen(suspect)
        break
      }
      case 'close': {
        disk.fault = undefined
        await host.log.close()
        await reader.close()
        const sound = host.log.failure === undefined
        if (!sound) {
          boot++
          disk = disk.crash()
        }
        await reopen(!sound)
        if (host.scannedBytes !== 0 && sound) throw new Error('nothing is scanned after a clean close')
        break
      }
      case 'fail-sync': {
        let left = 1
        disk.fault = operation => operation === 'sync' && left-- > 0 ? 'EIO' : undefined
        break
      }
      case 'fill': {
        disk.capacity = disk.usedBytes + 200
        host.log.flush(host)
        await host.settle(() => host.log.durableEndOffset === host.log.logEndOffset || host.log.rejection !== undefined)
        syncModel()
        disk.capacity = Infinity
        break
      }
    }
    for (const batch of model.batches) {
      if (
        batch.next > host.log.logStartOffset && host.log.termAt(batch.base as Offset) !== batch.term &&
        host.log.rejection === undefined && batch.next <= host.log.logEndOffset
      ) {
        throw new Error(
          `term of ${batch.base}: ${host.log.termAt(batch.base as Offset)}, expected ${batch.term as Term}`
        )
      }
    }
  }
  disk.fault = undefined
  host.drain()
  syncModel()
  if (host.log.rejection !== undefined) await settleRejection()
  host.log.flush(host)
  await host.settle(() => host.log.durableEndOffset === host.log.logEndOffset || host.log.rejection !== undefined)
  syncModel()
  if (host.log.rejection !== undefined) await settleRejection()
  await compareAll()
}

for (const flush of ['always', 'interval', 'os'] as const) {
  t.test(`a log with flush ${flush} is an array of batches`, async t => {
    const runs = Number(process.env.LOG_RUNS ?? 150)
    await fc.assert(
      fc.asyncProperty(fc.array(step, { minLength: 5, maxLength: 60 }), fc.integer(), async (steps, seed) => {
        await runSteps(steps, flush, seed)
      }),
      { numRuns: runs }
    )
    t.pass('no difference')
  })
}
