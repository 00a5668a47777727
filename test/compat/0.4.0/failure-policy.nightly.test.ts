/** The failure policy works with the release's brokers, and shares a retry topic with its consumers. */
import { join } from 'node:path'
import t from 'tap'
import type * as today from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('beside the release', { skip: withoutRelease }, async t => {
  const brokers = await install(t, 1)
  await brokers.start({ roots: [openRelease().root] })
  await using clients = await brokers.connect()
  const { sdk } = clients
  const onError = (): void => {}
  await sdk.producer().send({ topic: 'orders', key: 'anna', value: 'sofa' })

  await t.test('a share consumer waits out a postponement itself, and names the waits that it cannot have', async t => {
    const options = { group: 'shipping', topics: ['orders'], retries: 1, onError }
    for (const backOff of ['1m', () => 0] as const) {
      await t.rejects(sdk.shareConsumer({ ...options, backOff }).run(() => {}), {
        code: 'UNSUPPORTED_VERSION',
        message: /backOff must be a duration of at most 30s/
      })
    }
    const calls: Array<{ attempt: number, atMs: number }> = []
    await using consumer = sdk.shareConsumer({ ...options, backOff: '10ms' })
    consumer.run(({ attempt }, { postpone }) => {
      if (calls.push({ attempt, atMs: performance.now() }) === 1) return postpone('500ms')
      if (attempt === 1) throw new Error('no van')
    })
    await until(() => calls.length === 3)
    t.same(calls.map(({ attempt }) => attempt), [1, 1, 2])
    t.ok(calls[1]!.atMs - calls[0]!.atMs >= 490, 'it is not early')
  })

  await t.test('retries and postponements keep their attempts from one version to the other', async t => {
    const release = await import(join(openRelease().root, 'src/index.ts')) as typeof today
    await using earlier = new release.RingMQ({ brokers: brokers.cluster.running[0]!.address })
    const attempts: number[] = []
    for (const client of [sdk, earlier, sdk, earlier]) {
      const retry = { initialDelay: '1s' } as const
      const consumer = client.retryingConsumer({ group: 'billing', topics: ['orders'], retries: 1, retry, onError })
      await consumer.forEach(({ attempt }, { postpone }) => {
        attempts.push(attempt)
        // A failure after the stop would not count.
        setImmediate(() => consumer.close())
        if (client === earlier) throw new Error('no price')
        return postpone('1s')
      })
    }
    t.same(attempts, [1, 1, 2, 2])
    const letters = await Array.fromAsync(sdk.deadLetters({ group: 'billing', topic: 'orders' }).list())
    t.match(letters, [{ topic: 'orders', offset: 0, attempts: 2 }])
  })
})
