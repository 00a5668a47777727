/** Messages between network actors and partitions come out of a ring as they went in. */
import t from 'tap'
import { carriedBytesMax, partitionCodecs } from '../../../src/actors/partition/codec.ts'
import type { Message } from '../../../src/base/effect.ts'
import { Codecs } from '../../../src/runtime/codec.ts'
import { memoryOf } from '../../../src/runtime/rings/ring.ts'

const codecs = new Codecs(partitionCodecs)

function through (message: object): unknown {
  const bytes = codecs.encode(message as Message)
  const { code } = partitionCodecs.find(({ kind }) => kind === (message as Message).kind)!
  return codecs.decode(code, memoryOf(bytes.buffer as ArrayBuffer, bytes.byteOffset, bytes.byteLength), 0, bytes.length)
}

const fetch = {
  kind: 'fetch',
  knownStart: 7,
  knownEnd: 2 ** 41,
  replyTo: 7,
  correlation: 0x7ffffffe,
  offset: 2 ** 40,
  bytesMax: 1 << 20,
  leaderEpoch: 3,
  beyond: -1,
  lastFetchedEpoch: -1,
  replicaOk: false,
  committedOnly: false,
  passed: undefined
}
const fetched = {
  kind: 'fetched',
  correlation: 9,
  errorCode: 0,
  highWatermark: 2 ** 41,
  lastStableOffset: 2 ** 40,
  logStartOffset: 5,
  plan: null,
  lacksCopy: false,
  diverging: null
}
const place = {
  segmentBase: 1,
  fileId: 2,
  position: 3,
  baseAtPosition: 9,
  bytes: 4,
  offset: 5,
  endOffset: 6,
  indexed: false,
  version: 8
}
const plan = {
  ...place,
  highWatermark: 7,
  hot: true,
  visibleOnly: true,
  indexHint: undefined,
  spanEnd: undefined,
  aborted: [],
  terms: [{ term: 3, start: 0 }, { term: 2 ** 31 - 1, start: 2 ** 40 }],
  continues: false,
  fillerTerm: undefined,
  memory: undefined
}

t.test('a fetch', async t => {
  t.strictSame(through(fetch), fetch)
  const continued = { ...fetch, passed: { hiddenFrom: 2 ** 40, end: 2 ** 41, term: 0 } }
  t.strictSame(through(continued), continued)
  t.strictSame(through({ ...fetch, lastFetchedEpoch: 4, replicaOk: true }), {
    ...fetch,
    lastFetchedEpoch: 4,
    replicaOk: true
  })
  t.strictSame(through({ ...fetch, committedOnly: true }), { ...fetch, committedOnly: true })
  const { lastFetchedEpoch, replicaOk, committedOnly, ...short } = fetch
  t.strictSame(
    through(short),
    { ...short, lastFetchedEpoch, replicaOk, committedOnly },
    'what is left out is the default'
  )
})

t.test('a plan leaves its thread only when the file has its batches', async t => {
  const deferred = { isFlushed: false, flushForRead: (): boolean => (deferred.isFlushed = true) }
  through({ ...fetched, plan: { ...plan, deferred } })
  t.ok(deferred.isFlushed)
})

t.test('its cancellation', async t => {
  const unwatch = { kind: 'unwatch', replyTo: 7, correlation: 0xfffffffe }
  t.strictSame(through(unwatch), unwatch)
})

t.test('its answer', async t => {
  t.strictSame(through(fetched), fetched)
  t.strictSame(through({ ...fetched, plan }), { ...fetched, plan })
  t.strictSame(through({ ...fetched, plan, lacksCopy: true }), { ...fetched, plan, lacksCopy: true })
  t.strictSame(through({ ...fetched, plan: { ...plan, spanEnd: 0 } }), { ...fetched, plan: { ...plan, spanEnd: 0 } })
  for (const indexHint of [0, 70_000]) {
    t.strictSame(through({ ...fetched, plan: { ...plan, indexHint } }), { ...fetched, plan: { ...plan, indexHint } })
  }
  t.strictSame(through({ ...fetched, plan: { ...plan, continues: true, fillerTerm: 0 } }), {
    ...fetched,
    plan: { ...plan, continues: true, fillerTerm: 0 }
  })
  t.strictSame(through({ ...fetched, plan: { ...plan, hot: false, indexed: true, memory: new Uint8Array(5) } }), {
    ...fetched,
    plan: { ...plan, hot: false, indexed: true }
  }, 'a reply that waits leaves its memory behind')
  const aborted = [{ producerId: 2 ** 45, first: 5, marker: 2 ** 40 }, { producerId: 3, first: 6, marker: 7 }]
  t.strictSame(through({ ...fetched, plan: { ...plan, aborted } }), { ...fetched, plan: { ...plan, aborted } })
  t.strictSame(through({ ...fetched, plan: { ...plan, aborted: null } }), {
    ...fetched,
    plan: { ...plan, aborted: null }
  }, 'a file says it')
  t.strictSame(through({ ...fetched, diverging: { epoch: 0, endOffset: 2 ** 42 } }), {
    ...fetched,
    diverging: { epoch: 0, endOffset: 2 ** 42 }
  })
  const { diverging, ...short } = fetched
  t.strictSame(through(short), { ...short, diverging })
})

t.test('an answer that goes straight into a ring carries its records, if they are short', async t => {
  const codec = codecs.of('fetched')!
  for (const length of [61, carriedBytesMax, carriedBytesMax + 1]) {
    const memory = Buffer.alloc(length, 'records')
    const message = { ...fetched, plan: { ...plan, memory } }
    const [at, size] = [16, codec.size(message)]
    const ring = memoryOf(new ArrayBuffer(at + size))
    codec.write(message, ring, at)
    const { plan: arrived } = codec.read(ring, at, size) as typeof message
    t.strictSame({ ...arrived, memory: undefined }, plan)
    t.equal(arrived.memory && memory.equals(arrived.memory), length <= carriedBytesMax || undefined)
  }
})

t.test('an append, with delays or without, and what was wrong with them', async t => {
  const append = {
    kind: 'append',
    replyTo: 7,
    correlation: 0x7ffffffe,
    acks: -1,
    records: Buffer.from('abc'),
    delays: true
  }
  t.match(through(append), append)
  t.match(through({ ...append, delays: undefined }), { ...append, delays: false, prepares: false })
  t.match(through({ ...append, delays: false, prepares: true }), { delays: false, prepares: true })
  for (const transaction of [undefined, { id: 'größer', adds: false }, { id: 'x'.repeat(32_767), adds: true }]) {
    const { records, ...rest } = through({ ...append, transaction }) as {
      readonly records: Uint8Array
      readonly transaction: unknown
    }
    t.same([Buffer.from(records).toString(), rest.transaction], ['abc', transaction])
  }
  const appended = {
    kind: 'appended',
    correlation: 9,
    errorCode: -1,
    problem: 0,
    badRecords: [],
    baseOffset: 2 ** 40,
    duplicateCount: 7,
    logAppendTimeMs: 2 ** 41,
    logStartOffset: 2 ** 42
  }
  t.strictSame(through(appended), appended)
  t.strictSame(through({ ...appended, problem: undefined, badRecords: undefined }), appended)
  t.strictSame(through({ ...appended, problem: 6, badRecords: [3, 70_000], baseOffset: -1 }), {
    ...appended,
    problem: 6,
    badRecords: [3, 70_000],
    baseOffset: -1
  })
})
