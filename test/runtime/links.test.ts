/** Steps the links of three threads by hand, to test which threads are woken and that no frame goes unnoticed. */
import t from 'tap'
import type { Message } from '../../src/base/effect.ts'
import type { ActorId, ThreadIndex } from '../../src/base/ids.ts'
import { Codecs } from '../../src/runtime/codec.ts'
import { Links } from '../../src/runtime/rings/links.ts'
import { RingMesh } from '../../src/runtime/rings/ring-mesh.ts'
import { sleepingWord } from '../../src/runtime/rings/thread-words.ts'

const limits = { messageBytesMax: 1 << 20, waitingBytesMax: 1 << 20, ringDelayTurnsMax: 3 }

class Thread {
  readonly links: Links
  readonly got: number[] = []
  readonly #words: Int32Array

  constructor (mesh: RingMesh, index: number) {
    this.#words = new Int32Array(mesh.wordsOf(index as ThreadIndex))
    this.links = new Links(this.#words, new Codecs(), limits)
    for (const ends of mesh.allEndsOf(index as ThreadIndex)) this.links.connect(ends)
    this.receive()
  }

  get sleeps (): boolean {
    return this.#words[sleepingWord] === 1
  }
  sleep (): void {
    this.#words[sleepingWord] = 1
  }

  send (to: number, numbers: readonly number[]): void {
    for (const number of numbers) {
      this.links.get(to as ThreadIndex)!.send(7 as ActorId, { kind: 'number', number } as Message, false)
    }
  }

  receive (meanwhile = () => {}): number {
    return this.links.receive((_to, message) => {
      this.got.push((message as Message & { number: number }).number)
      meanwhile()
    })
  }
}

function threeThreads (ringBytes = 4096) {
  const mesh = new RingMesh({ threads: 3, ringBytes, ringFirstSequence: 0 })
  return { mesh, a: new Thread(mesh, 0), b: new Thread(mesh, 1), c: new Thread(mesh, 2) }
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

t.test('only the thread that gets a message is woken and has work', async t => {
  const { a, b, c } = threeThreads()
  b.sleep()
  c.sleep()
  a.send(1, [1])
  a.links.publish(false)
  t.strictSame([b.sleeps, b.links.hasWork(), c.sleeps, c.links.hasWork()], [false, true, true, false])
  b.receive()
  t.strictSame([b.got, b.links.hasWork()], [[1], false])
})

t.test('a busy thread wakes each peer that it has sent to, some turns later', async t => {
  const { a, b, c } = threeThreads()
  b.sleep()
  c.sleep()
  for (const to of [1, 2, 2]) {
    a.send(to, [1])
    a.links.publish(true)
  }
  t.strictSame([a.links.needsWakeUp, b.sleeps, c.sleeps], [true, true, true])
  a.links.publish(true)
  t.strictSame([a.links.needsWakeUp, b.sleeps, c.sleeps], [false, false, false])
})

t.test('a frame that comes to a ring which was just looked at is found in the next turn', async t => {
  const { a, b, c } = threeThreads()
  b.send(2, [1])
  b.links.publish(false)
  c.receive(() => {
    a.send(2, [2])
    a.links.publish(false)
  })
  t.strictSame([c.got, c.links.hasWork()], [[1], true])
  c.receive()
  t.strictSame(c.got, [1, 2])
})

t.test('more frames than one turn takes are received without another word of their sender', async t => {
  const { a, b } = threeThreads(1 << 20)
  a.send(1, numbers(10_000))
  a.links.publish(false)
  t.ok(b.receive() < 10_000)
  while (b.links.hasWork()) b.receive()
  t.strictSame(b.got, numbers(10_000))
})

t.test('frames that wait for room go on when there is some, though nothing more is sent', async t => {
  const { a, b } = threeThreads()
  a.send(1, numbers(1000))
  a.links.publish(false)
  a.sleep()
  t.notOk(a.links.hasWork())
  b.receive()
  t.notOk(a.sleeps)
  while (a.links.hasWork()) {
    a.links.publish(false)
    b.receive()
  }
  t.strictSame(b.got, numbers(1000))
})

t.test('a sender is woken for room, though it was given too little just before it went to sleep', async t => {
  const { a, b } = threeThreads()
  const send = (bytes: number): boolean =>
    a.links.get(1 as ThreadIndex)!.send(7 as ActorId, { kind: 'bytes', bytes: new Uint8Array(bytes) } as Message, false)
  // So far that the large message has to wrap.
  for (let i = 0; i < 3; i++) send(990)
  send(200)
  a.links.publish(false)
  b.receive()
  for (let i = 0; i < 10; i++) send(360)
  send(3000)
  a.links.publish(false)
  let hadCapacity: boolean | undefined
  let frames = 0
  // Three frames have been given back by then.
  b.receive(() => {
    if (++frames !== 4) return
    a.sleep()
    hadCapacity = a.links.hasWork()
  })
  t.strictSame([hadCapacity, a.sleeps], [false, false])
})

t.test('what a new thread has sent before it is connected here is received', async t => {
  const { mesh, b } = threeThreads()
  mesh.renew(0 as ThreadIndex)
  const next = new Thread(mesh, 0)
  next.send(1, [1])
  next.links.publish(false)
  t.equal(b.receive(), 0)
  b.links.connect(mesh.endsOf(1 as ThreadIndex, 0 as ThreadIndex))
  b.receive()
  t.strictSame(b.got, [1])
})

t.test('frames for a thread that is gone are no work any more', async t => {
  const { a, b } = threeThreads()
  a.send(1, numbers(1000))
  a.links.publish(false)
  b.receive()
  a.links.disconnect(1 as ThreadIndex)
  t.notOk(a.links.hasWork())
})
