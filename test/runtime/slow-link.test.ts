/** A link to a thread that takes long for each message. */
import t from 'tap'
import type { ActorId, ThreadIndex } from '../../src/base/ids.ts'
import { Codecs } from '../../src/runtime/codec.ts'
import { Link, receiveMsMax } from '../../src/runtime/rings/link.ts'
import { createRing } from '../../src/runtime/rings/ring.ts'
import { createThreadWords } from '../../src/runtime/rings/thread-words.ts'

t.test('the receiver ends its turn in time, and the sender sees the lag until its queue is empty', async t => {
  const [there, back, peer] = [createRing(1 << 18), createRing(4096), createThreadWords()]
  const limits = { messageBytesMax: 1 << 20, waitingBytesMax: 1 << 20 }
  const sender = new Link({ thread: 1 as ThreadIndex, outgoing: there, incoming: back, peer }, new Codecs([]), limits)
  const receiver = new Link({ thread: 0 as ThreadIndex, outgoing: back, incoming: there, peer }, new Codecs([]), limits)
  const message = { kind: 'work', bytes: new Uint8Array(30_000) }
  while (sender.waitingBytes === 0) sender.send(1 as ActorId, message, false)
  sender.publish()
  let nowMs = 0
  t.equal(sender.lagMs(nowMs), 0)
  t.equal(receiver.receive(() => (nowMs += receiveMsMax), () => nowMs), 2)
  t.equal(sender.lagMs(nowMs), 2 * receiveMsMax)
  sender.publish()
  t.equal(sender.lagMs(nowMs), 0)
})
