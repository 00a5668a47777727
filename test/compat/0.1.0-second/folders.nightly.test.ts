/** Brokers of 50de253 and today's take turns on the stored folders. */
import t from 'tap'
import { open } from './folders.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('two of three brokers are upgraded, and go back to the release', { skip: withoutRelease }, async t => {
  const { root } = openRelease()
  await open(t, 'three', [[root], [root, root, root]])
})
