/** Folders that brokers of 50de253 wrote (`write.ts`), opened by today's. */
import t, { type Test } from 'tap'
import { Archive } from '../kit/archive.ts'
import { checkCopies, type Roots } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { atOnce, twoDaysLater } from './checks.ts'
import { type Handles, readContents } from './contents.ts'
import { openRelease, withoutRelease } from './release.ts'

t.setTimeout(600_000)

const archive = new Archive(import.meta.dirname)

async function open (t: Test, name: 'one' | 'three', roots?: Roots): Promise<void> {
  const brokers = await install(t, name === 'one' ? 1 : 3)
  archive.unpack(name, brokers.folder)
  await checkCopies<Handles>(t, brokers, { holds: archive.readJson(name), readContents, atOnce, twoDaysLater, roots })
}

t.test('what one broker stored', async t => await open(t, 'one'))

t.test('what three brokers stored', async t => await open(t, 'three'))

t.test('two of three brokers are upgraded, and go back to the release', { skip: withoutRelease }, async t => {
  const { root } = openRelease()
  await open(t, 'three', [[root], [root, root, root]])
})
