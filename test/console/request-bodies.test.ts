/** How uploads share the memory of a console with a small heap. */
import type { IncomingMessage } from 'node:http'
import { PassThrough } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RequestBodies } from '../../src/console/request-bodies.ts'
import { bodyBytesMax } from '../../src/security/delegation.ts'
import { until } from '../support/until.ts'

const mib = 2 ** 20
/** One user then has 4 MiB for bodies as they arrive, and 1.5 MiB for the rests of those that have waited. */
const heapBytes = 24 * mib
const piece = Buffer.alloc(mib / 4, 'x')

interface Upload {
  /** The size of the body, once it is whole. */
  outcome: number | 'open' | 'refused' | 'left'
  readonly read: Promise<Upload['outcome']>
  /** Sends piece by piece, so that each is read by itself. */
  readonly send: (count: number, isLast?: boolean) => Promise<Upload>
  readonly end: () => void
}

function open (t: Test, waitMs = Infinity) {
  const bodies = new RequestBodies(heapBytes, waitMs)
  /** Begins an upload. Without a size it is chunked. */
  return (bytes?: number, principal = 'anna') => {
    const stream = Object.assign(new PassThrough(), { headers: { 'content-length': bytes?.toString() } })
    const ended = new AbortController()
    const holder = { caller: { principal }, signal: ended.signal }
    const upload: Upload = {
      outcome: 'open',
      read: bodies.read(stream as unknown as IncomingMessage, holder, true)
        .then(body => (upload.outcome = body?.length ?? 'refused'), () => (upload.outcome = 'left')),
      send: async (count, isLast = false) => {
        for (let sent = 0; sent < count; sent += piece.length) {
          stream.write(piece)
          await setImmediate()
        }
        if (isLast) stream.end()
        await setImmediate()
        return upload
      },
      end: () => {
        ended.abort()
        stream.destroy()
      }
    }
    t.teardown(upload.end)
    return upload
  }
}

for (const isChunked of [false, true]) {
  t.test(`partly read bodies do not block each other (${isChunked ? 'chunked' : 'with a length'})`, async t => {
    const begin = open(t)
    const uploads = Array.from({ length: 20 }, () => begin(isChunked ? undefined : mib))
    await Promise.all(uploads.map(async upload => await upload.send(mib, true)))
    const wholeCount = uploads.filter(({ outcome }) => outcome === mib).length
    t.ok(wholeCount <= 4 + 3, `${wholeCount} bodies are in memory at once`)
    await Promise.all(uploads.map(async ({ read, end }) => await read.then(end)))
    t.same(uploads.map(({ outcome }) => outcome), uploads.map(() => mib))
  })
}

t.test('stalled uploads hold only what they have sent', async t => {
  const begin = open(t)
  for (let i = 0; i < 8; i++) await begin(bodyBytesMax).send(piece.length)
  t.equal(await (await begin(mib).send(mib, true)).read, mib)
})

t.test("a user's bodies wait in order and hold up no other user, and one that leaves gives way", async t => {
  const begin = open(t)
  await begin(bodyBytesMax).send(bodyBytesMax, true)
  const stalled = await begin(2 * mib).send(mib)
  const waiting = []
  for (let i = 0; i < 3; i++) waiting.push(await begin(2 * mib).send(2 * mib, true))
  t.equal(await (await begin(2 * mib, 'ben').send(2 * mib, true)).read, 2 * mib)
  t.same(waiting.map(({ outcome }) => outcome), ['open', 'open', 'open'])
  waiting[0]!.end()
  stalled.end()
  await waiting[1]!.read
  t.same(waiting.map(({ outcome }) => outcome), ['left', 2 * mib, 'open'])
})

t.test('a body is refused at once beyond 64 MiB of its user, including the rests of waiting ones', async t => {
  const begin = open(t)
  for (let round = 0; round < 2; round++) {
    const uploads = [await begin(bodyBytesMax).send(bodyBytesMax, true)]
    while (uploads.length < 64 * mib / bodyBytesMax) uploads.push(await begin(bodyBytesMax).send(piece.length))
    t.equal(await (await begin(2 * mib).send(2 * mib, true)).read, 'refused')
    t.notOk(uploads.some(({ outcome }) => outcome === 'refused'))
    for (const upload of uploads) upload.end()
  }
})

t.test('a body that has waited too long is refused', async t => {
  const begin = open(t, 1)
  await begin(bodyBytesMax).send(bodyBytesMax, true)
  await begin().send(mib)
  const late = await begin(mib).send(mib, true)
  await until(() => late.outcome !== 'open')
  t.equal(late.outcome, 'refused')
})
