/** The release gave the topics of two brokers two replicas. Its clusters keep that default. */
import t from 'tap'
import { importPackage, install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'
import { replicasOfNew, untilWarned } from './two-brokers.ts'

t.test('a cluster that the release has founded keeps two, and warns', { skip: withoutRelease }, async t => {
  const [brokers, { root }] = [await install(t, 2), openRelease()]
  await brokers.start({ roots: [root, root] })
  t.equal(await replicasOfNew(brokers, 'before', await importPackage(root)), 2)
  await brokers.stop()
  await brokers.start({})
  t.equal(await replicasOfNew(brokers, 'after'), 2)
  await untilWarned(brokers, 'a new topic has two replicas')
})
