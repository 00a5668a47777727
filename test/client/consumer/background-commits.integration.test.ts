/** Tests `commitInBackground`. Offsets are gathered for ever here, so only the event under test can commit them. */
import t, { type Test } from 'tap'
import { backgroundLimits } from '../../../src/client/consumer/batches/background-commits.ts'
import type { BatchContext, ConsumerOptions } from '../../../src/index.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { openTapped } from '../wiretap.ts'
import { openScene } from './incremental-kit.ts'

override(t, backgroundLimits, { gatherMs: Infinity, lagMsMax: Infinity })

const { tap, address } = await openTapped(t)
const all = ['0a', '0b', '0c', '0d']

/** Each partition has the messages a to d, and each batch has one message. */
async function open (t: Test, partitions = 1) {
  const scene = await openScene(t, `${address.host}:${address.port}`, partitions, {
    'consumer.session.timeout.ms': '300000'
  })
  for (const value of 'abcd') await scene.send(value)
  const member = (options: Partial<ConsumerOptions> = {}) => {
    const one = scene.member()
    const given = { ...one.options, maxMessages: 1, sessionTimeout: 300_000, rebalanceTimeout: 300_000, ...options }
    const consumer = scene.client.consumer({ commitInBackground: true, ...given })
    const run = async (inThirdBatch?: (context: BatchContext) => unknown): Promise<void> =>
      await consumer.run(async ([message], context) => {
        await one.note(message!)
        if (one.seen.length === 3) await inThirdBatch?.(context)
      })
    return { ...one, consumer, run }
  }
  const commits = (): number[] =>
    tap.of('offsetCommit').filter(({ groupId }) => groupId === scene.name)
      .map(({ topics }) => topics[0].partitions[0].committedOffset)
  return { ...scene, ...member(), member, commits }
}

t.test('only the first batch waits for its commit, and a stop commits the others', async t => {
  const { consumer, run, sees, commits } = await open(t)
  await Promise.all([run(), sees(...all).then(() => consumer.close())])
  t.strictSame(commits(), [0, 1, all.length])
})

t.test('poll commits all but the batch that the program still holds', async t => {
  const { consumer, commits } = await open(t)
  for (let i = 0; i < all.length; i++) await consumer.poll('2m')
  await consumer.close()
  t.strictSame(commits(), [0, 1, all.length - 1])
})

t.test('a failure repeats only its own batch', async t => {
  const { run, sees, seen } = await open(t)
  run(() => Promise.reject(new Error('once')))
  await sees(...all)
  t.strictSame(seen, ['0a', '0b', '0c', '0c', '0d'])
})

t.test('a pause repeats nothing', async t => {
  const { consumer, run, sees, seen, commits } = await open(t)
  run(() => consumer.pause())
  await until(() => commits().includes(3))
  consumer.resume()
  await sees(...all)
  t.strictSame(seen, all)
})

t.test('no earlier batch overwrites a seek', async t => {
  const { consumer, name, run, sees, seen } = await open(t)
  run(() => consumer.seek(name, 0, 0))
  await sees(...all)
  t.strictSame(seen, ['0a', '0b', '0c', ...all])
})

t.test('no earlier batch overwrites the commit of a handler that then fails', async t => {
  const { run, sees, seen } = await open(t)
  run(({ commit }) => commit().then(() => Promise.reject(new Error('once'))))
  await sees(...all)
  t.strictSame(seen, all)
})

t.test('no earlier message of forEach overwrites commitOffset', async t => {
  const { consumer, name, commits } = await open(t)
  const stop = new AbortController()
  await consumer.forEach(async ({ offset }) => {
    if (offset < 2) return
    await consumer.commitOffset(name, 0, all.length)
    stop.abort()
    throw new Error('this message is not done')
  }, { signal: stop.signal })
  t.equal(commits().at(-1), all.length)
})

t.test('commitOffset stays when a loop is left, but not when its message is done', async t => {
  const { consumer, name, commits } = await open(t)
  for await (const { offset } of consumer) {
    if (offset === 0) continue
    await consumer.commitOffset(name, 0, offset + 1)
    break
  }
  t.equal(commits().at(-1), 2)
  for await (const { offset } of consumer) {
    if (offset === 3) break
    await consumer.commitOffset(name, 0, 0)
  }
  t.equal(commits().at(-1), 3)
})

t.test('the retry of an automatic commit does not overtake commitOffset', async t => {
  const { consumer, name, commits } = await open(t)
  const lost = Promise.withResolvers<void>()
  override(t, tap, {
    alter: api => {
      if (api !== 'offsetCommit' || commits().length !== 1) return undefined
      lost.resolve()
      return 'lose'
    }
  })
  for await (const { offset } of consumer) {
    if (offset === 0) continue
    await lost.promise
    await consumer.commitOffset(name, 0, all.length)
    break
  }
  t.strictSame(commits(), [0, 1, 1, all.length])
})

for (const groupProtocol of ['classic', 'consumer'] as const) {
  t.test(`a rebalance with the ${groupProtocol} protocol repeats nothing`, async t => {
    const { member, send } = await open(t, 2)
    const [first, second] = [member({ groupProtocol }), member({ groupProtocol })]
    first.run()
    await first.sees('0d', '1d')
    second.run()
    await second.owns(1)
    await send('e')
    await until(() => [first, second].every(({ seen }) => seen.at(-1)?.endsWith('e')))
    t.equal(first.seen.length + second.seen.length, 2 * 'abcde'.length)
  })
}

t.test('commits that are always refused use up the retries', async t => {
  override(t, backgroundLimits, { gatherMs: 0 })
  const { member, commits } = await open(t)
  override(t, tap, {
    alter: (api, request) => {
      if (api !== 'offsetCommit' || commits().length <= 1) return undefined
      request.topics[0].partitions[0].committedMetadata = 'x'.repeat(5000)
      return request
    }
  })
  await t.rejects(member({ retries: 1 }).run(), { code: 'OFFSET_METADATA_TOO_LARGE' })
})

t.test('the option needs automatic commits of a plain consumer', async t => {
  const { client, member, options } = await open(t)
  const invalid = { code: 'INVALID_ARGUMENT', message: /commitInBackground/ }
  const given = { ...options, commitInBackground: true }
  t.throws(() => member({ commit: 'manual' }), invalid)
  t.throws(() => member({ commitInBackground: 'yes' as never }), invalid)
  t.throws(() => client.transactionalConsumer(given), invalid)
  t.throws(() => client.retryingConsumer(given), invalid)
})
