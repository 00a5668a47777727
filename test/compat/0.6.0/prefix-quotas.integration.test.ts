/** A quota for names, while one of three brokers runs 97297724, and after its upgrade. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('a quota for names waits for the upgrade', { skip: withoutRelease }, async t => {
  const brokers = await install(t, 3)
  await brokers.start({ roots: [openRelease().root] })
  await using clients = await brokers.connect()
  const { sdk } = clients
  const set = async () => await sdk.admin().setPrefixQuota('shop-*', { jobs: 1 })
  await t.rejects(set(), { code: 'UNSUPPORTED_VERSION', message: /feature level 18/ })
  await sdk.jobs().put('shop-mail', 'x')

  await brokers.cluster.stop(0)
  await brokers.start({})
  await until(async () => await set().then(() => true, () => false))
  await until(async () => (await sdk.admin().listPrefixQuotas())[0]?.used.jobs === 1)
  await t.rejects(sdk.jobs().put('shop-mail', 'x'), { code: 'QUEUE_FULL' })
})
