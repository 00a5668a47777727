/** How many messages a turn delivers, with and without other clients. */
import t from 'tap'
import { TurnShare, yieldingBudget } from '../../../../src/actors/partition/pending/turn-share.ts'

class Thread {
  readonly load = { brokerRequests: 7, threadRequests: 7, threadBytes: 7000 }
  #nowMs = 0
  readonly #share = new TurnShare(() => this.#nowMs, yieldingBudget(() => ({ ...this.load }), () => this.#nowMs))

  /** Returns how many messages of 1 KiB the turn delivers that begins after `ms`. */
  turn (ms = 1, isAdjacent = true): number {
    this.#nowMs += ms
    let messages = 0
    for (; !this.#share.isSpent; messages++) this.#share.spend(1024, isAdjacent)
    return messages
  }
}

t.test('deliveries yield after a request, and take whole turns again when requests stop', async t => {
  const thread = new Thread()
  t.equal(thread.turn(), 512)
  thread.load.brokerRequests++
  t.equal(thread.turn(0), 0, 'a request gives the same turn no new budget')
  t.same([thread.turn(), thread.turn(99), thread.turn()], [128, 128, 512])
})

t.test('a turn delivers fewer messages if each needs its own read', async t => {
  t.equal(new Thread().turn(1, false), 256)
})

t.test('deliveries keep up with the clients of a busy thread', async t => {
  const thread = new Thread()
  const put = (messages: number): void => {
    thread.load.brokerRequests++
    thread.load.threadRequests++
    thread.load.threadBytes += 1024 * messages
  }
  put(150)
  t.ok(thread.turn(1, false) >= 150)
  put(10_000)
  t.equal(thread.turn(), 512, 'but never take more than when they are alone')
})
