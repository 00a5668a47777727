/** A short round of `npm run trial upgrade`, with the clients that need only Node.js. */
import t from 'tap'
import { openRelease, withoutRelease } from '../../../compat/0.2.0/release.ts'
import { firstSeed } from '../../../support/seeds.ts'
import { kafkaJs } from '../kafkajs.ts'
import { upgradeTrial } from './trial.ts'

t.test('consumers wait through a rolling upgrade', { skip: withoutRelease }, async t => {
  await upgradeTrial(t, { release: openRelease(), clients: [kafkaJs], round: firstSeed, isShort: true })
})
