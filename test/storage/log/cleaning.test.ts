/** The cleaner by itself: its pace, the capacity of its key map, and what it maps. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { Cleaning } from '../../../src/storage/log/compaction/cleaning.ts'
import { KeyMap } from '../../../src/storage/log/compaction/key-map.ts'
import type { MapRequest } from '../../../src/storage/log/compaction/round.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { keyed, marker } from './compaction-kit.ts'

const at = (offset: number): Offset => offset as Offset

/** Maps one segment with a batch of two keys, a marker, and another such batch. */
async function map (changes: Partial<MapRequest>, readsPerSecond = Infinity, harm = (_: Uint8Array): unknown => 0) {
  const batches = [keyed([{ key: 'a' }, { key: '' }]), marker(1, true), keyed([{ key: 'c' }, { key: null }])]
  batches.forEach((batch, index) => stamp(batch, 0, [0, 2, 3][index]!, 1))
  const bytes = Buffer.concat(batches)
  harm(bytes)
  const disk = new FaultyDisk()
  disk.poke(segmentPath('/d', 0, 'log'), bytes)
  const sleeps: number[] = []
  const sleep = async (delayMs: number): Promise<void> => {
    sleeps.push(Math.round(delayMs))
  }
  const cleaning = new Cleaning(
    {
      memoryBytes: 1024,
      bytesPerSecond: readsPerSecond * bytes.length,
      seed: 1,
      stop: new Uint8Array(new SharedArrayBuffer(1))
    },
    { disk, clock: { monotonicMs: () => 1000 }, sleep }
  )
  const result = await cleaning.map({
    directory: '/d',
    inputs: [{ base: at(0), end: at(5), size: bytes.length, hasAborted: false }],
    from: at(0),
    to: at(5),
    logStartOffset: at(0),
    purgeBelow: 0,
    terms: [],
    markersBelow: 0,
    producers: new Map(),
    freeBytesMin: 0,
    indexIntervalBytes: 100,
    ...changes
  })
  const found = result.state === 'mapped'
    ? result.keys
    : result.state === 'damaged'
    ? `damage at ${result.damage.offset}`
    : ''
  return { found, sleeps }
}

t.test('it maps the keys of records within its range, from the batch with the log start on', async t => {
  const ranges = [
    {},
    { from: at(1) },
    { from: at(2) },
    { to: at(3) },
    { to: at(1) },
    { logStartOffset: at(1) },
    { logStartOffset: at(2) }
  ]
  t.same(await Promise.all(ranges.map(async range => (await map(range)).found)), [3, 2, 1, 2, 1, 3, 1])
})

t.test('a batch with another offset, format, length or content is damage', async t => {
  for (const position of [7, 8, 16, 24, 65]) {
    t.equal((await map({}, Infinity, bytes => bytes[position]!++)).found, 'damage at 0', `byte ${position}`)
  }
})

t.test('it may use 100 ms that it has saved, and sleeps off a debt of 100 ms or more in short steps', async t => {
  const sleepsFor = async (readMs: number): Promise<number[]> => (await map({}, 1000 / readMs)).sleeps
  t.same([await sleepsFor(199), await sleepsFor(200), await sleepsFor(220)], [[0], [50, 50], [50, 50, 20]])
})

t.test('a key map is full at three quarters of its slots, or when its memory is', async t => {
  const capacity = (bytesMax: number, keysMax: number, keyBytes: number): number => {
    const keys = new KeyMap({ bytesMax, keysMax, seed: 1 })
    const view = new DataView(new ArrayBuffer(keyBytes))
    for (let offset = 0; keys.put(view, 0, keyBytes, offset); offset++) view.setUint8(0, offset + 1)
    return keys.size
  }
  t.same([capacity(1024, 100, 1), capacity(1023, 100, 1), capacity(1024, 2, 1), capacity(1024, 0, 1)], [24, 12, 6, 3])
  t.same([capacity(1024, 100, 164), capacity(1024, 100, 165)], [5, 4])
})

t.test('it covers eight offsets for each slot, and holds offsets of 31 bits', async t => {
  const keys = new KeyMap({ bytesMax: 1024, keysMax: 100, seed: 1 })
  const view = new DataView(new ArrayBuffer(1))
  t.same([10, 2 ** 31 + 9, 2 ** 31 + 10].map(offset => keys.put(view, 0, 1, offset)), [true, true, false])
  t.same([keys.covers(10, 266), keys.covers(9, 20), keys.covers(10, 267)], [true, false, false])
  t.same([keys.areAllReplaced(10, 11), keys.areAllReplaced(10, 12), keys.get(view, 0, 1)], [true, false, 2 ** 31 + 9])
})
