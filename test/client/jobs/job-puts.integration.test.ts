/** How puts share requests, and keep their order when the leader rejects one. */
import t from 'tap'
import { openTapped } from '../wiretap.ts'

const bodies = Array.from({ length: 100 }, (_, index) => `${index}`)

t.test('the puts of one turn share a request, and one that the leader refuses fails alone', async t => {
  const { tap, newClient } = await openTapped(t)
  const queue = newClient().jobs()
  await queue.put('warm', '')
  tap.seen = []
  await Promise.all(bodies.map(body => queue.put('a', body)))
  t.same(tap.of('jobPut').map(({ jobs }) => jobs.length), [1, 99])
  const spoiled = (job: { body: Uint8Array }) => String(Buffer.from(job.body)) === '50' ? { ...job, ttrMs: -1 } : job
  tap.alter = (api, request) => api === 'jobPut' ? { ...request, jobs: request.jobs.map(spoiled) } : undefined
  const outcomes = await Promise.allSettled(
    bodies.map(body => queue.put('b', body, body === '90' ? { idempotencyKey: body, keep: 0 } : {}))
  )
  t.same(bodies.filter((_, index) => outcomes[index]!.status === 'rejected'), ['50'])
  t.same((await queue.peekBatch('b', 'ready', 1000)).map(({ body }) => String(body)), bodies.toSpliced(50, 1))
})

t.test('a put does not overtake one that the leader has rejected for now', async t => {
  const { tap, newClient } = await openTapped(t)
  const queue = newClient().jobs()
  await queue.put('warm', '')
  let count = 0
  tap.alter = (api, request) => api === 'jobPut' && ++count === 1 ? { ...request, follows: 2 ** 50 } : undefined
  const added = await Promise.all(['old', 'new'].map(body => queue.add('a', body, { idempotencyKey: 'key', keep: 0 })))
  t.same(added, [{ id: 2, isNew: true }, { id: 2, isNew: false }])
  t.equal(count, 4)
})

t.test("requests stay within the broker's limit, and a put beyond it holds up no other", async t => {
  const queue = (await openTapped(t, { maxRequestBytes: 4096 })).newClient().jobs()
  const large = t.rejects(queue.put('a', Buffer.alloc(5000)), { canRetry: false, message: /max_request_bytes/ })
  const ids = await Promise.all(bodies.map(() => queue.put('a', Buffer.alloc(500))))
  t.same(ids, bodies.map((_, index) => index + 1))
  await large
})
