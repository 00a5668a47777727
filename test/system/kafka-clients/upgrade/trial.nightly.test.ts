/** A short round of `npm run trial upgrade`, with the clients that need only Node.js. */
import t from 'tap'
import { withoutRelease } from '../../../compat/0.2.0/release.ts'
import { firstSeed } from '../../../support/seeds.ts'
import { kafkaJs } from '../kafkajs.ts'
import { upgradeTrial } from './trial.ts'

t.test('consumers wait through an upgrade that lowers end offsets', { skip: withoutRelease }, async t => {
  await upgradeTrial(t, { clients: [kafkaJs], round: firstSeed, isShort: true })
})
