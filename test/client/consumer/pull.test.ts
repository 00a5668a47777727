/** A loop and a program that asks it, without brokers. */
import t from 'tap'
import { notDone, type Offer, Pull } from '../../../src/client/consumer/pull.ts'

const never = new AbortController().signal

t.test('a value is done when the next one is asked for', async t => {
  const outcomes: unknown[] = []
  const pull = new Pull<number>(async offer => {
    for (const value of [1, 2]) outcomes.push(await offer(value, never))
  })
  t.equal(await pull.take(), 1)
  t.same(outcomes, [])
  t.equal(await pull.take(), 2)
  t.same(outcomes, [undefined])
  t.equal(await pull.take(), undefined)
  t.ok(pull.hasEnded)
  t.same(outcomes, [undefined, undefined])
})

t.test('several can be asked for at once', async t => {
  const pull = new Pull<number>(async offer => {
    for (const value of [1, 2, 3]) await offer(value, never)
  })
  t.same(await Promise.all([pull.take(), pull.take(), pull.take(), pull.take()]), [1, 2, 3, undefined])
})

t.test('a value that nobody takes is withdrawn, and one that was taken is not done when the program leaves', async t => {
  const outcomes: unknown[] = []
  const withdraw = new AbortController()
  const offered = Promise.withResolvers<Offer<string>>()
  const pull = new Pull<string>(async (offer, stop) => {
    offered.resolve(offer)
    await new Promise(resolve => stop.addEventListener('abort', resolve))
  })
  const soon = new AbortController()
  setTimeout(() => soon.abort(), 1)
  t.equal(await pull.take(soon.signal), undefined)
  t.notOk(pull.hasEnded)
  const offer = await offered.promise
  const first = offer('first', withdraw.signal).then(outcome => outcomes.push(outcome))
  withdraw.abort()
  await first
  const second = offer('second', never).then(outcome => outcomes.push(outcome))
  t.equal(await pull.take(), 'second')
  await pull.leave()
  await second
  t.same(outcomes, [notDone, notDone])
  t.equal(await offer('third', never), notDone)
  t.equal(await pull.take(), undefined)
})

t.test('the caller gets the error that ended the loop', async t => {
  const pull = new Pull<number>(async offer => {
    await offer(1, never)
    throw new Error('broken')
  })
  t.equal(await pull.take(), 1)
  for (let i = 0; i < 2; i++) await t.rejects(pull.take(), { message: 'broken' })
  await pull.leave()
})
