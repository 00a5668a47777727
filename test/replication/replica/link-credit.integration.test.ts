/** The credit for catching up, on a link in virtual time that carries messages in order at a fixed rate. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import {
  type LoanRequest,
  type LinkCredit,
  linkCredits,
  type Loan
} from '../../../src/replication/replica/catch-up/link-credit.ts'
import { createLinkWindows } from '../../../src/replication/replica/catch-up/link-window.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'

/** Returns the credit of each thread of one broker. A thread in `frozen` runs no timers. */
function threadsOf (scheduler: VirtualScheduler, length: number, frozen = new Set<number>()): LinkCredit[] {
  const memory = createLinkWindows(length)
  return Array.from({ length }, (_, thread) =>
    linkCredits({
      memory,
      thread,
      clock: scheduler.clock,
      every: (periodMs, callback) => scheduler.every(periodMs, () => {
        if (!frozen.has(thread)) callback()
      })
    })(2 as MemberId))
}

const requestOf = (granted: LoanRequest['granted'], rest: Partial<LoanRequest> = {}): LoanRequest => ({
  rank: 1,
  bytesMax: 1 << 20,
  lags: false,
  isHeld: () => false,
  granted,
  ...rest
})

const usual = { leaders: 2, threads: 1, partitions: 32, roundTripMs: 1, syncMs: 5, batchBytes: 16_000, queueMsMax: 300 }
for (
  const shape of [
    { rate: 1e6 },
    { rate: 1e6, threads: 16 },
    { rate: 20e6, threads: 16 },
    { rate: 20e6, leaders: 8 },
    // Credit stays lent during a sync, so a slow disk leaves gaps. It must not shrink the window as well.
    { rate: 20e6, syncMs: 200, shareMin: 0.6 },
    { rate: 20e6, leaders: 1, partitions: 1, roundTripMs: 40 },
    { rate: 100e6, leaders: 1, threads: 4, roundTripMs: 100 },
    // The smallest window would use 6 % of these links. A message has half the window, which limits them to about half.
    { rate: 2e6, leaders: 1, roundTripMs: 250, syncMs: 300, warmUpMs: 20_000, shareMin: 0.2 },
    { rate: 1e6, leaders: 1, roundTripMs: 1000, warmUpMs: 20_000, shareMin: 0.35, queueMsMax: 1000 },
    { rate: 500e6, leaders: 1, threads: 16 },
    { rate: 1e6, leaders: 1, threads: 16, batchBytes: 1e6, queueMsMax: 1000 }
  ]
) {
  t.test(`a link is filled, and its queue stays short: ${JSON.stringify(shape)}`, async t => {
    const { rate, leaders, threads, partitions, roundTripMs, syncMs, batchBytes, queueMsMax } = { ...usual, ...shape }
    const scheduler = new VirtualScheduler()
    let [freeAt, queueMs, arrivedBytes] = [0, 0, 0]
    const copy = (link: LinkCredit): void => link.request(requestOf(loan => scheduler.later(1, () => {
      const bytes = Math.ceil(loan.allowedBytes / batchBytes) * batchBytes
      link.sent(loan, bytes)
      freeAt = Math.max(freeAt, link.now) + 1000 * bytes / rate
      queueMs = Math.max(queueMs, freeAt - link.now)
      scheduler.later(freeAt - link.now + roundTripMs, () => {
        arrivedBytes += bytes
        link.arrived(loan)
        scheduler.later(syncMs, () => {
          copy(link)
          link.repay(loan)
        })
      })
    })))
    for (let leader = 0; leader < leaders; leader++) {
      const links = threadsOf(scheduler, threads)
      links[0]!.window.beatReturned(links[0]!.now - roundTripMs, links[0]!.now)
      for (let message = 0; message < 2 * partitions; message++) copy(links[(message >> 1) % threads]!)
    }
    await scheduler.advance(shape.warmUpMs ?? 2500)
    arrivedBytes = 0
    await scheduler.advance(3000)
    t.ok(
      arrivedBytes >= (shape.shareMin ?? 0.85) * 3 * rate,
      `${Math.round(100 * arrivedBytes / 3 / rate)} % of the link is used`
    )
    t.ok(queueMs <= queueMsMax + 1, `the longest queue is ${Math.round(queueMs)} ms`)
  })
}

t.test('requests are served by rank on all threads, and one that its quota holds blocks no other rank', async t => {
  const scheduler = new VirtualScheduler()
  const links = threadsOf(scheduler, 3)
  const order: number[] = []
  let isSpent = true
  for (const [index, rank] of [9, 5, 4, 0, 2, 3, 1].entries()) {
    const link = links[index % 3]!
    link.request(requestOf(loan => {
      order.push(rank)
      scheduler.later(25, () => link.repay(loan))
    }, { rank, isHeld: () => rank === 0 && isSpent }))
  }
  await scheduler.advance(500)
  t.same(order, [9, 1, 2, 3, 4, 5])
  isSpent = false
  await scheduler.advance(50)
  t.equal(order.at(-1), 0)
})

t.test('credit returns from a partition that never repays it, and from a thread that hangs', async t => {
  const scheduler = new VirtualScheduler()
  const frozen = new Set<number>()
  const links = threadsOf(scheduler, 2, frozen)
  const loans: Loan[] = []
  for (const thread of [0, 0, 0, 1]) links[thread]!.request(requestOf(loan => loans.push(loan)))
  await scheduler.advance(1500)
  t.equal(loans.length, 1)
  await scheduler.advance(1500)
  t.equal(loans.length, 2)
  links[0]!.repay(loans[0]!)
  t.equal(links[0]!.window.lentBytes, loans[1]!.bytes, 'a late repayment is not counted again')
  frozen.add(0)
  await scheduler.advance(1500)
  t.equal(links[1]!.window.lentBytes, loans[2]!.bytes)
})
