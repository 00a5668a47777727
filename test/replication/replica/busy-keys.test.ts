/** Each key runs one step at a time. Other requests wait in order, under a limit that all keys share. */
import t from 'tap'
import { BusyKeys } from '../../../src/replication/replica/busy-keys.ts'
import type { Decided } from '../../../src/replication/replica/log-entries.ts'
import type { Outbox } from '../../../src/runtime/actor.ts'

const out = {} as Outbox

class Log {
  readonly decided: Decided[] = []
  decide (_: readonly string[], decided: Decided): void {
    this.decided.push(decided)
  }
  read (): void {}
  commit (): void {
    this.decided.shift()!(true, out)
  }
}

t.test('a key goes on when its step is committed, until one of those who wait makes it busy again', t => {
  const log = new Log()
  const busy = new BusyKeys<string, number>(log, 10)
  const told: unknown[] = []
  const decide = (key: string, now: number): void =>
    busy.decide(key, ['entry'], committed => told.push([key, committed]), out, now)
  decide('a', 5)
  decide('b', 6)
  for (const request of [1, 2, 3]) busy.wait('a', request)
  t.same([busy.isBusy('a'), busy.isBusy('b'), busy.isBusy('c')], [true, true, false])
  t.equal(busy.next(), undefined)
  log.commit()
  t.same(told, [['a', true]])
  t.ok(busy.isBusy('a'), 'until it is given out')
  t.same(busy.next(), { key: 'a', busySince: 5 })
  t.equal(busy.next(), undefined)
  t.equal(busy.take('a'), 1)
  t.same([busy.isBusy('a'), busy.isAwaited('a')], [false, true])
  decide('a', 9)
  t.equal(busy.take('a'), undefined)
  busy.wait('a', 4)
  t.same([...busy.waiting()], [2, 3, 4])
  log.commit()
  log.commit()
  t.same(
    [busy.next(), busy.take('b'), busy.next()],
    [{ key: 'b', busySince: 6 }, undefined, { key: 'a', busySince: 9 }]
  )
  t.same([busy.take('a'), busy.take('a'), busy.take('a'), busy.take('a')], [2, 3, 4, undefined])
  t.notOk(busy.isBusy('a') || busy.isAwaited('a'))
  t.end()
})

t.test('a paused key waits for more than its own entries', t => {
  const busy = new BusyKeys<string, number>(new Log(), 10)
  busy.pause('a', 1)
  for (const request of [1, 2]) busy.wait('a', request)
  busy.wait('a', 0, true)
  busy.forget('a', 1)
  t.equal(busy.take('a'), undefined)
  busy.resume('a')
  t.ok(busy.isBusy('a'))
  t.same(busy.next(), { key: 'a', busySince: 1 })
  t.same([busy.take('a'), busy.take('a'), busy.take('a')], [0, 2, undefined])
  t.end()
})

t.test('requests that only add to what is under way go along with it', t => {
  const log = new Log()
  const busy = new BusyKeys<string, number>(log, 10)
  const isSmall = (request: number): boolean => request < 10
  busy.decide('a', ['entry'], () => {}, out, 1)
  busy.decide('a', ['entry'], () => {}, out, 2)
  for (const request of [1, 20, 2]) busy.wait('a', request)
  t.same([busy.take('a', isSmall), busy.take('a', isSmall)], [1, undefined], 'none passes one that has to wait')
  log.commit()
  busy.next()
  t.ok(busy.isBusy('a'), 'one step is still under way')
  t.equal(busy.take('a'), undefined)
  log.commit()
  busy.next()
  t.same([busy.take('a'), busy.take('a'), busy.take('a')], [20, 2, undefined])
  t.end()
})

t.test('requests of all keys share the bound', t => {
  const log = new Log()
  const busy = new BusyKeys<string, number>(log, 2)
  for (const key of ['a', 'b']) busy.decide(key, ['entry'], () => {}, out, 0)
  busy.wait('a', 1)
  t.notOk(busy.isFull)
  busy.wait('b', 2)
  t.ok(busy.isFull)
  t.throws(() => busy.wait('a', 3), /bound/)
  log.commit()
  busy.next()
  t.equal(busy.take('a'), 1)
  t.notOk(busy.isFull)
  t.throws(() => busy.wait('a', 3), /busy/)
  t.end()
})
