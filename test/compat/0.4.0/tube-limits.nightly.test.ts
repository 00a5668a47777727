/** The release cannot change single limits of a tube, so beside it the command replaces all with those it has read. */
import t from 'tap'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('jobs limit keeps the other limits beside the release', { skip: withoutRelease }, async t => {
  const brokers = await install(t, 2)
  await brokers.start({ roots: [openRelease().root] })
  const limit = async (broker: number, ...flags: string[]) =>
    await runHere(t, ['jobs', 'limit', 'mail', ...flags, '--broker', brokers.cluster.running[broker]!.address])
  // The new cluster reaches the release's feature level a moment after its start.
  await until(async () => (await limit(0, '--concurrency', '2')).code === 0)
  await until(async () => (await limit(1, '--attempts', '3')).code === 0)
  t.equal((await limit(0)).stdout, 'tube mail is limited to: concurrency 2, attempts 3\n')
})
