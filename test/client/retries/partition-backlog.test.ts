/** Checks that a commit describes exactly the settled messages, whatever order they finish in. */
import t from 'tap'
import { FinishedOffsets } from '../../../src/client/consumer/finished-offsets.ts'
import { PartitionHandlers } from '../../../src/client/consumer/partition-handlers.ts'
import { PartitionBacklog } from '../../../src/client/retries/partition-backlog.ts'

const { signal } = new AbortController()
const handlers = new PartitionHandlers(
  { cutoff: signal, ending: signal, over: signal, expired: signal } as never
)

t.test('the next owner gets exactly the messages that are left', async t => {
  const partition = { topic: 'orders', partition: 0 }
  const finished = new FinishedOffsets()
  const backlog = new PartitionBacklog(partition, finished, handlers)
  const all = Array.from(
    { length: 2000 },
    (_, i) => backlog.add({ ...partition, offset: i * 1000, timestamp: 0, key: null, value: null, headers: {} }, false)
  )
  backlog.end = 2_000_000
  for (const step of [13, 11, 7, 5, 3, 2, 1]) {
    for (const [i, taken] of all.entries()) taken.isDone ||= (i + 1) % step === 0
    const next = finished.listedIn(backlog.settle(false).next)
    const listed = new FinishedOffsets([next])
    const redelivered = all.filter(({ message }) => message.offset >= next.offset && !listed.has(message))
    t.equal(redelivered.map(({ start }) => start).join(), backlog.messages.map(({ start }) => start).join())
  }
  t.equal(backlog.messages.length, 0)
})

t.test('a message is not settled beyond the end of a full list that an earlier owner has left', async t => {
  const partition = { topic: 'orders', partition: 0 }
  const finished = new FinishedOffsets([{ ...partition, offset: 0, metadata: `ringmq-done=0:1${',1'.repeat(2001)}` }])
  const backlog = new PartitionBacklog(partition, finished, handlers)
  for (let offset = 0; offset <= 2100; offset += 2) {
    backlog.add({ ...partition, offset, timestamp: 0, key: null, value: null, headers: {} }, false)
  }
  const last = backlog.messages.at(-1)!
  last.isDone = true
  backlog.settle(false)
  t.ok(backlog.messages.includes(last), 'no commit could show whether its failure was stored')
})

t.test('after a loss, only the offsets that no lost message had are listed', async t => {
  const partition = { topic: 'orders', partition: 0 }
  const finished = new FinishedOffsets()
  const backlog = new PartitionBacklog(partition, finished, handlers)
  function commitAfter (...offsets: number[]): string | undefined {
    for (const offset of offsets) {
      backlog.add({ ...partition, offset, timestamp: 0, key: null, value: null, headers: {} }, false).isDone =
        offset > 0
    }
    return finished.listedIn(backlog.settle(true).next).metadata
  }
  t.equal(commitAfter(0, 1), 'ringmq-done=0:1,1')
  finished.noteLoss(partition, 3)
  t.equal(commitAfter(2), undefined, 'this message was fetched before the loss')
  t.equal(commitAfter(0, 1, 2, 3), 'ringmq-done=0:3,1')
})
