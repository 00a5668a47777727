/** Both kinds of consumer follow the failure policy. test/jobs/tasks/storages runs the same handlers in tasks. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import {
  type MessageContext,
  PermanentError,
  type ShareConsumerOptions,
  type SharedMessage,
  TryAgainError
} from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { Stage } from '../share/kit.ts'
import { handlerNames, Handlers, policy } from './handlers.ts'

t.jobs = 8

/** The session timeout or lock duration after which a handler that ignores its signal has failed. */
const graceMs = 6000
const broker = await openBroker(t)

type Options = Pick<ShareConsumerOptions, 'retries' | 'backOff' | 'timeout' | 'onError' | 'deserializers'>
type Handler = (message: SharedMessage, context: MessageContext) => unknown

const kinds = ['later', 'wait', 'none', 'key'] as const
type Kind = typeof kinds[number]

/** Starts a retrying consumer in a mode, or a share consumer with an order. */
async function start (stage: Stage, kind: Kind, options: Options, handler: Handler, concurrency = 4) {
  const common = { group: stage.name, topics: [stage.name], onError: (error: unknown) => stage.errors.push(error) }
  const work: Handler = (message, context) => {
    stage.seen.push(`${message.value}/${message.attempt}`)
    return handler(message, context)
  }
  if (kind === 'none' || kind === 'key') await stage.lockFor(graceMs)
  const consumer = kind === 'none' || kind === 'key'
    ? stage.client.shareConsumer({ ...common, ...options, orderBy: kind })
    : stage.client.retryingConsumer({ ...common, ...options, sessionTimeout: graceMs, retry: { mode: kind } })
  const ended = consumer.forEach(work, { concurrency })
  return async (): Promise<void> => await consumer.close().then(() => ended)
}

function test (name: string, some: readonly Kind[], body: (t: Test, stage: Stage, kind: Kind) => Promise<void>): void {
  for (const kind of some) t.test(`${name} (${kind})`, async t => await body(t, new Stage(t, broker.address), kind))
}

const valuesOf = async (stage: Stage): Promise<string[]> =>
  (await stage.deadLetters()).map(({ value }) => String(value))

test('handlers that throw, hang and recover', kinds, async (t, stage, kind) => {
  await stage.client.producer().sendBatch(handlerNames.map(value => ({ topic: stage.name, key: value, value })))
  const handlers = new Handlers()
  const stop = await start(
    stage,
    kind,
    policy,
    ({ value, attempt }, context) => handlers.run(String(value), attempt, context),
    30
  )
  await handlers.judge(t, async () => {
    await stop()
    return await valuesOf(stage)
  })
})

test(
  'a key waits for its timed-out handler until that ends or is abandoned',
  ['later', 'wait', 'key'],
  async (t, stage, kind) => {
    await stage.send(['a-slow', 'a-hung', 'a-last'])
    const events: string[] = []
    await start(stage, kind, { retries: 0, timeout: '20ms' }, async ({ value }, { cutoff }) => {
      events.push(`start ${value}`)
      if (String(value) === 'a-last') return
      await once(cutoff, 'abort')
      await (String(value) === 'a-slow' ? sleep(1500) : new Promise(() => {}))
      events.push(`end ${value}`)
      throw new Error('late')
    })
    await stage.saw('a-last/1')
    t.same(events, ['start a-slow', 'end a-slow', 'start a-hung', 'start a-last'])
    await until(async () => (await stage.deadLetters()).length === 2)
    t.match(await stage.deadLetters(), [{ error: /took longer than 20 ms$/ }, { error: /ignored its signal/ }])
  }
)

test('a function chooses each wait, and its failure only restores the default', kinds, async (t, stage, kind) => {
  await stage.send(['a1'])
  const asked: string[] = []
  const backOff: Options['backOff'] = async (failures, error, { value }) => {
    asked.push(`${failures} ${error} ${value}`)
    return failures === 1 ? '31d' : failures === 2 ? 0 : '1h'
  }
  const stop = await start(stage, kind, { retries: 9, backOff }, () => Promise.reject(new Error('no')))
  await until(() => asked.length === 3)
  await stop()
  t.same(asked, ['1 Error: no a1', '2 Error: no a1', '3 Error: no a1'])
  t.match(stage.errors.filter(({ code }) => code === 'BACK_OFF_FAILED'), [{
    message: /backOff function of group.*30d/
  }])
  if (kind === 'wait') return
  await stage.send(['b1'])
  await start(stage, kind, {}, () => {})
  await stage.saw('b1/1')
  t.same(stage.seen, ['a1/1', 'a1/2', 'a1/3', 'b1/1'], 'the wait outlasts a restart')
})

test(
  'a postponed message frees its handler, and outlasts a restart',
  ['later', 'none', 'key'],
  async (t, stage, kind) => {
    await stage.send(['a1', 'b1', 'a2', 'c1'])
    let dueMs = 0
    const stop = await start(stage, kind, { retries: 0 }, ({ value }, { postpone }) => {
      if (String(value) === 'a1') return postpone('1h')
      if (String(value) === 'c1') return postpone(new Date(dueMs = Date.now() + 1500))
    }, 1)
    await stage.saw('a1/1', 'b1/1', 'c1/1', ...kind === 'key' ? [] : ['a2/1'])
    await stop()
    stage.seen.length = 0
    await start(stage, kind, { retries: 0 }, () => {}, 1)
    await stage.saw('c1/1')
    t.ok(Date.now() >= dueMs - 5, 'it is not early')
    t.same([stage.seen, await valuesOf(stage), stage.errors], [['c1/1'], [], []])
  }
)

test('a deserializer can give up on bad data', kinds, async (t, stage, kind) => {
  await stage.send(['a1', 'a2'])
  const value = (bytes: Buffer): Promise<Buffer> | Buffer =>
    String(bytes) === 'a1' ? Promise.reject(new PermanentError('bad')) : bytes
  await start(stage, kind, { retries: 5, backOff: '1h', deserializers: { value } }, () => {})
  await stage.saw('a2/1')
  await until(async () => (await stage.deadLetters()).length > 0)
  t.match(await stage.deadLetters(), [{ attempts: 1, error: /PermanentError: bad/ }])
})

test('an ordered group with endless retries gives up on bad data', ['key'], async (t, stage, kind) => {
  await stage.send(['a1', 'a2'])
  await start(stage, kind, { backOff: 0 }, ({ value }) => {
    if (String(value) === 'a1') throw new PermanentError('bad')
  })
  await stage.saw('a2/1')
  t.same([stage.seen, await valuesOf(stage)], [['a1/1', 'a2/1'], ['a1']])
})

t.test('a plain consumer uses no retry for a TryAgainError, and stops at a PermanentError', async t => {
  const stage = new Stage(t, broker.address)
  await stage.send(['a1'])
  const errors = [new TryAgainError('down'), new TryAgainError('down'), new PermanentError('bad')]
  const consumer = stage.client.consumer({ group: stage.name, topics: [stage.name], retries: 1, onError: () => {} })
  await t.rejects(consumer.forEach(() => Promise.reject(errors.shift())), { message: 'bad' })
})

t.test('a deserializer that returns undefined has failed', async t => {
  const stage = new Stage(t, broker.address)
  await stage.send(['a1'])
  const reader = stage.client.reader({ topic: stage.name, until: 'end', deserializers: { value: () => {} } })
  await t.rejects(Array.fromAsync(reader), { code: 'DESERIALIZER_FAILED', message: /return null for no value/ })
})

t.test("a postponed message waits although the broker's clock is ahead", async t => {
  const ahead = await openBroker(t, { clock: 'manual' })
  await ahead.clock.advance('1h')
  const stage = new Stage(t, ahead.address)
  const headers: unknown[] = []
  await stage.send(['a1', 'b1'])
  await start(stage, 'later', {}, (message, { postpone }) => {
    headers.push(...Object.keys(message.headers))
    if (String(message.value) === 'a1') return postpone('10m')
    if (message.attempt < 4) throw new Error('no price') // its retries are due at once
  })
  await stage.saw('b1/4')
  const calls = (): number => stage.seen.filter(call => call === 'a1/1').length
  t.equal(calls(), 1)
  await ahead.clock.advance('10m')
  await until(() => calls() === 2)
  t.same(headers, [])
})

test("a share consumer's backOff does not stay behind in its group", ['key'], async (t, stage, kind) => {
  await stage.send(['a1'])
  const close = await start(stage, kind, { backOff: '10m' }, () => {})
  await stage.saw('a1/1')
  await close()
  t.equal((await stage.client.admin().getGroupConfig(stage.name))['ringmq.share.backoff.ms'], '1000')
})
