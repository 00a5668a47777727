/** Brokers of be458845 and today's take turns on the stored folders. */
import t from 'tap'
import { Stores } from '../kit/stores.ts'
import { openRelease, withoutRelease } from './release.ts'
import { archive, checkThree } from './three-brokers.ts'

const stores = await Stores.open(t, archive)

t.test('two of three secured brokers are upgraded; one of them goes back', { skip: withoutRelease }, async t => {
  const { root } = openRelease()
  await checkThree(t, stores, [[root], [root, root]])
})
