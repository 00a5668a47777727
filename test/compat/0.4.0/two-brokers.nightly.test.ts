/** The release gave the topics of two brokers two replicas. Its clusters keep that default. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'
import { replicasOfNew, untilWarned } from './two-brokers.ts'

t.test('a cluster with a founder of the release keeps two, and warns', { skip: withoutRelease }, async t => {
  const brokers = await install(t, 2)
  await brokers.start({ roots: [openRelease().root] })
  t.equal(await replicasOfNew(brokers, 'before'), 2)
  {
    await using clients = await brokers.connect()
    const admin = clients.sdk.admin()
    t.match(await admin.getPlacement(), { hasTwoVoters: true, waitingMoves: undefined })
    // The new cluster reaches the release's feature level a moment after its start.
    const throttle = async () => await admin.rebalance({ execute: true, throttle: '1MB' }).catch(() => undefined)
    await until(async () => /feature level 16/.test((await throttle())?.ignoredThrottle ?? ''))
  }
  await brokers.cluster.stop(0)
  await brokers.start({})
  t.equal(await replicasOfNew(brokers, 'after'), 2)
  await untilWarned(brokers, 'a new topic has two replicas')
})
