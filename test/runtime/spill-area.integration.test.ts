/** Small rings that share a spill area: what arrives, how much memory it touches, and what a stuck peer can hold up. */
import fc from '../support/properties.ts'
import t from 'tap'
import { assert } from '../../src/base/assert.ts'
import type { ActorId, ThreadIndex } from '../../src/base/ids.ts'
import type { Message } from '../../src/base/effect.ts'
import { Codecs } from '../../src/runtime/codec.ts'
import { Links } from '../../src/runtime/rings/links.ts'
import { meshSizesFor, RingMesh, type RingMeshOptions } from '../../src/runtime/rings/ring-mesh.ts'

const limits = { messageBytesMax: 8 << 20, waitingBytesMax: 1 << 30, ringDelayTurnsMax: 0 }
const small = { ringBytes: 4096, spillBytes: 1 << 20 }
const sender = 0 as ThreadIndex

/** Thread 0 and its peers. Each peer checks that it receives exactly what was sent to it. */
function setUp (threads: number, options: Partial<RingMeshOptions> = {}) {
  const mesh = new RingMesh({ threads, ringFirstSequence: 2 ** 32 - 512, ...meshSizesFor(threads), ...options })
  const all = Array.from({ length: threads }, (_, thread) => {
    const links = new Links(new Int32Array(mesh.wordsOf(thread as ThreadIndex)), new Codecs(), limits)
    for (const ends of mesh.allEndsOf(thread as ThreadIndex)) links.connect(ends)
    return { links, expected: [] as Buffer[] }
  })
  const { links } = all[sender]!
  let count = 0
  const send = (to: number, length: number, times = 1): void => {
    for (let i = 0; i < times; i++) {
      const bytes = Buffer.alloc(length, 1 + count++ % 255)
      all[to]!.expected.push(bytes)
      assert(links.get(to as ThreadIndex)!.send(7 as ActorId, { kind: 'bytes', bytes } as Message, false), 'accepted')
    }
  }
  const receive = (at: number): number => {
    links.publish(false)
    return all[at]!.links.receive((_to, message) =>
      assert(all[at]!.expected.shift()!.equals((message as Message & { bytes: Uint8Array }).bytes), 'the same bytes')
    )
  }
  /** Returns the number of frames. */
  const drain = (at: number): number => {
    let frames = 0
    for (let more; (more = receive(at)) > 0;) frames += more
    assert(all[at]!.expected.length === 0, 'everything has arrived')
    return frames
  }
  return { mesh, links, send, receive, drain }
}

function touchedBytes (shared: SharedArrayBuffer): number {
  const empty = Buffer.alloc(4096)
  let bytes = 0
  for (let at = 0; at + empty.length <= shared.byteLength; at += empty.length) {
    if (!empty.equals(new Uint8Array(shared, at, empty.length))) bytes += empty.length
  }
  return bytes
}

t.test('the memory that a thread touches does not grow with the number of its peers', async t => {
  for (const threads of [8, 32]) {
    const { mesh, send, drain } = setUp(threads)
    for (let peer = 1; peer < threads; peer++) {
      for (const [length, times] of [[1000, 100], [16_384, 64], [1 << 20, 1]] as const) {
        send(peer, length, times)
        drain(peer)
      }
    }
    const ends = mesh.allEndsOf(sender)
    const touched = ends.reduce(
      (sum, { outgoing }) => sum + touchedBytes(outgoing),
      touchedBytes(ends[0]!.outgoingSpill!)
    )
    t.ok(touched < 4 << 20, `${touched} bytes with ${threads} threads`)
  }
})

t.test('one busy pair among 32 threads sends megabytes without queueing or pieces', async t => {
  const { links, send, drain } = setUp(32)
  send(5, 1000, 1000)
  send(5, 1 << 20, 6)
  t.equal(links.sum(link => link.framesWaited), 0)
  t.equal(drain(5), 1006)
})

t.test('a stuck peer blocks no other, and its payloads stay intact until it is replaced', async t => {
  for (const isReplaced of [false, true]) {
    const { mesh, links, send, drain } = setUp(3, small)
    const stuck = 1 as ThreadIndex
    send(stuck, 100_000, 8)
    links.publish(false)
    links.disconnect(stuck)
    send(2, 100_000)
    t.ok(drain(2) > 1, 'in pieces')
    if (isReplaced) {
      mesh.renew(stuck)
      links.connect(mesh.endsOf(sender, stuck))
    } else t.equal(drain(stuck), 8)
    send(2, 100_000)
    t.equal(drain(2), 1, 'whole again')
  }
})

t.test('property: each peer receives its messages in order, at any sizes and pace', async t => {
  const step = fc.record({
    peer: fc.integer({ min: 1, max: 3 }),
    length: fc.oneof(fc.nat(40), fc.nat(3000), fc.nat(150_000)),
    times: fc.nat(4)
  })
  const property = fc.property(fc.array(step, { minLength: 40, maxLength: 80 }), steps => {
    const { send, receive, drain } = setUp(4, small)
    for (const { peer, length, times } of steps) {
      if (times === 0) receive(peer)
      else send(peer, length, times)
    }
    for (const peer of [1, 2, 3]) drain(peer)
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: 40 }))
})

t.test('a small container gets smaller rings and spill areas', async t => {
  t.equal(meshSizesFor(3, 512 << 20).ringBytes, 4 << 20)
  t.equal(meshSizesFor(8, 1 << 30).spillBytes, 8 << 20)
  t.same(meshSizesFor(2, 1 << 30), meshSizesFor(2))
})
