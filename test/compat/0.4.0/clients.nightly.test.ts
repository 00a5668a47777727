/** Today's SDK works with the release's broker. */
import t from 'tap'
import { checkClients } from './clients.ts'
import { withoutRelease } from './release.ts'

t.test("today's SDK with the release's broker", { skip: withoutRelease }, async t => {
  await checkClients(t, { isBrokerOlder: true })
})
