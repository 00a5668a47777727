/** The release gave the topics of two brokers two replicas. New clusters use one. */
import t from 'tap'
import { install } from '../kit/installation.ts'
import { replicasOfNew, untilWarned } from './two-brokers.ts'

t.test('a new cluster uses one replica, and says so', async t => {
  const brokers = await install(t, 2)
  await brokers.start({})
  t.equal(await replicasOfNew(brokers, 'orders'), 1)
  await untilWarned(brokers, 'a new topic has one replica')
})
