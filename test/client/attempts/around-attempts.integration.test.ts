// own process: it watches all timers, and changes the date
/**
 * What happens around an attempt has the same effect in every kind of worker. In each case, a handler uses the rest of
 * its client, the table of handlers runs, and nothing is left behind.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { dayMs } from '../../../src/client/durations.ts'
import { RingMQ } from '../../../src/index.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { resetDate, setDate } from '../../compat/kit/shifted-date.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { createPartsTopics } from './client-parts.ts'
import { DownForADay, kinds, Service } from './service.ts'

process.removeAllListeners('warning') // the table's failures cause them

const settings = { dataDir: await temporaryFolder(t), port: await freePort(), flags: ['--threads=1', '--jobs-port=0'] }
/** It has its own process, so that its clock stays right. */
let broker = await BrokerProcess.start(settings)
t.teardown(async () => await broker.kill())
const manual = await openBroker(t, { clock: 'manual' })
for (const { address } of [broker, manual]) {
  await using client = new RingMQ({ brokers: address })
  await createPartsTopics(client)
}

/** Returns a function that waits until every kind has called it, and then for one run of `action`. */
function forAllKinds (action?: () => Promise<unknown>): () => Promise<void> {
  let calls = 0
  let done: Promise<unknown> | undefined
  return async () => {
    calls++
    await until(() => calls === kinds.length, 'the other kinds have come this far')
    await (done ??= action?.())
  }
}

/** Runs a case with all kinds side by side. */
function test (
  name: string,
  body: (t: Test, service: Service) => Promise<void>,
  { address = broker.address, clockAheadMs = 0 } = {}
): void {
  t.test(name, { timeout: 300_000 }, async t => {
    t.jobs = kinds.length
    setDate(Date.now() + clockAheadMs)
    t.teardown(resetDate)
    const allHaveEnded = forAllKinds()
    for (const kind of kinds) {
      t.test(kind, { timeout: 300_000 }, async t => {
        const service = new Service(t, address, kind)
        await body(t, service).finally(allHaveEnded)
        // Each connection keeps the async context of the one handler that has opened it.
        const kept = await service.leftovers.keptHandlers('uses its client')
        t.strictSame(kept, [], 'no finished handler stays in memory')
        await service.judgeEnd(t)
      })
    }
  })
}

async function failForADay (service: Service): Promise<void> {
  await service.give('first', 'down', () => Promise.reject(new DownForADay()))
  await service.called('down')
}

test('a graceful stop lets a running handler finish', async (t, service) => {
  const close = service.start()
  let closed: Promise<void> | undefined
  const wasCutOff = await service.duringHandler(async context => {
    closed = close('10m')
    await nextTurn()
    t.equal(context.cutoff.aborted, false, 'the beginning of the stop cuts nothing off')
  })
  t.equal(wasCutOff, false, 'the handler is not cut off')
  await closed
  service.start()
  await service.judgeTable(t)
  t.strictSame(service.attemptsOf('uses its client'), [1], 'the next instance does not repeat its work')
})

test('a stop that times out cuts a hung handler off', async (t, service) => {
  const close = service.start()
  let cutoff: AbortSignal | undefined
  await service.duringHandler()
  await service.give('first', 'hangs once', context => {
    if (cutoff !== undefined) return
    cutoff = context.cutoff
    return new Promise(() => {})
  })
  await service.called('hangs once')
  await close('100ms')
  t.equal(cutoff!.aborted, true, 'the handler is cut off')
  service.start()
  await service.called('hangs once', 2)
  await service.judgeTable(t)
})

test('a joining member lets a running handler finish', async (t, service) => {
  service.start()
  const wasCutOff = await service.duringHandler(async () => {
    service.start()
    await until(() => service.kind.startsWith('retrying') ? service.isRebalancing() : service.isStableWith(2))
  })
  t.equal(wasCutOff, false, 'the handler is not cut off')
  await until(() => service.isStableWith(2))
  await service.judgeTable(t)
  t.strictSame(service.attemptsOf('uses its client'), [1], 'the new member does not repeat its work')
})

test('a backlog takes turns with due retries and another topic', async (t, service) => {
  const backlog = 1000
  const isHalfDone = (): boolean => service.attemptsOf('backlog').length > backlog / 2
  await service.give('first', 'fails once', () => {
    if (service.attemptsOf('fails once').length === 1) throw new Error('no')
  })
  await service.give('first', 'backlog', () => sleep(100), backlog)
  service.start(1)
  await service.called('backlog')
  await service.give('second', 'urgent', () => {})
  const attempts = (): number[] => ['fails once', 'urgent'].flatMap(name => service.attemptsOf(name))
  await until(() => attempts().length === 3 || isHalfDone())
  t.strictSame(service.attemptsOf('fails once'), [1, 2], 'the retry has had its turn')
  t.strictSame(service.attemptsOf('urgent'), [1], 'the other topic has had its turn')
  await service.duringHandler()
  await service.judgeTable(t)
})

for (const [name, clockAheadMs] of [['two days behind', -2 * dayMs], ['half an hour ahead', dayMs / 48]] as const) {
  test(`a worker's clock that is ${name} changes no wait`, async (t, service) => {
    service.start()
    await failForADay(service)
    await service.duringHandler()
    await service.judgeTable(t)
    t.strictSame(service.attemptsOf('down'), [1], 'the long wait goes on')
  }, { clockAheadMs })
}

const restart = forAllKinds(async () => {
  await broker.signal('SIGTERM')
  broker = await BrokerProcess.start(settings)
})

test("a running handler and a wait outlast the broker's restart", async (t, service) => {
  service.start()
  await failForADay(service)
  await service.duringHandler(restart)
  await service.judgeTable(t)
  t.notOk(service.attemptsOf('down').includes(2), 'the long wait goes on')
})

const skipADay = forAllKinds(async () => await manual.clock.advance('25h'))

test('the manual clock ends the waits that the broker keeps', async (t, service) => {
  const waitsInBroker = service.kind !== 'retrying consumer that waits'
  service.start()
  await failForADay(service)
  await service.give('first', 'postponed', ({ postpone }) => postpone('1d'))
  await service.duringHandler()
  await service.judgeTable(t, async () => await manual.clock.advance('1s'))
  t.strictSame(service.attemptsOf('down'), [1], 'a short advance ends no long back-off')
  t.strictSame(service.attemptsOf('postponed'), waitsInBroker ? [1] : [], 'nor does it end a postponement')
  await skipADay()
  if (waitsInBroker) await Promise.all([service.called('down', 2), service.called('postponed', 2)])
}, { address: manual.address })
