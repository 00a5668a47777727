/** Postponing works with the release's brokers, which refuse to end a wait. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { Task } from '../../../src/jobs/index.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('beside the release', { skip: withoutRelease }, async t => {
  const brokers = await install(t, 1)
  await brokers.start({ roots: [openRelease().root] })
  await using clients = await brokers.connect()
  const { sdk } = clients
  const counts = { task: [] as number[], share: [] as number[], retrying: [] as number[] }
  const handlerOf = (seen: number[]) => (_: unknown, { postpone, postponements }: any) =>
    postpone(seen.push(postponements) === 1 ? '1ms' : '1h')
  await sdk.producer().send({ topic: 'orders', key: 'anna', value: 'sofa' })
  sdk.shareConsumer({ group: 'share', topics: ['orders'], orderBy: 'key' }).run(handlerOf(counts.share))
  sdk.retryingConsumer({ group: 'retrying', topics: ['orders'] }).run(handlerOf(counts.retrying))
  const task = new Task(sdk.jobs(), { topic: 'orders', handler: handlerOf(counts.task) })
  task.start()
  await task.put('sofa')
  await until(() => Object.values(counts).every(({ length }) => length === 2))
  t.same(counts, { task: [0, 0], share: [0, 0], retrying: [0, 1] })
  for (const choice of [{ key: 'anna' }, { topic: 'orders', partition: 0, offset: 0 }]) {
    await t.rejects(sdk.admin().retryNow('share', choice), { code: 'UNSUPPORTED_VERSION', message: /retryNow/ })
  }
})
