/** The release's SDK works with today's broker. */
import t from 'tap'
import { checkClients } from './clients.ts'
import { withoutRelease } from './release.ts'

t.test("the release's SDK with today's broker", { skip: withoutRelease }, async t => {
  await checkClients(t, { isBrokerOlder: false })
})
