/** The memory of large bodies is reused, but not while anybody still needs it. */
import t from 'tap'
import { BufferPool } from '../../../../src/actors/partition/buffer-pool.ts'
import { NewestBodies } from '../../../../src/actors/partition/jobs/queue/newest-bodies.ts'

const bodyBytes = 8192
const bodyOf = (id: number, bytes = bodyBytes): Uint8Array => new Uint8Array(bytes).fill(id)

/** A cache of two pieces with two bodies each. `add` puts each job in a turn of its own, and returns its buffer. */
function cached (): { pool: BufferPool, bodies: NewestBodies, add: (count: number) => ArrayBufferLike[] } {
  const pool = new BufferPool()
  const bodies = new NewestBodies(4 * bodyBytes, 2 * bodyBytes, undefined, pool)
  let id = 0
  const addOne = (): ArrayBufferLike => {
    pool.beginTurn(++id)
    bodies.add(id, bodyOf(id))
    const body = bodies.get(id)!
    pool.give(body)
    pool.checkInvariants()
    return body.buffer
  }
  return { pool, bodies, add: count => Array.from({ length: count }, addOne) }
}

t.test('a backlog goes through the same few buffers', async t => {
  t.equal(new Set(cached().add(100)).size, 3)
})

for (const event of ['cancelled', 'evicted']) {
  t.test(`the body of a job that is ${event} stays intact until its last holder gives it back`, async t => {
    const { pool, bodies, add } = cached()
    add(3)
    const [first, second] = [bodies.get(1)!, bodies.get(2)!]
    if (event === 'cancelled') { for (const id of [1, 2]) bodies.remove(id) }
    pool.give(first)
    t.notOk(add(20).includes(second.buffer))
    t.same(second, bodyOf(2))
    pool.give(second)
    pool.beginTurn(0)
    t.ok(Array.from({ length: 4 }, () => pool.take(2 * bodyBytes).buffer).includes(second.buffer))
  })
}
