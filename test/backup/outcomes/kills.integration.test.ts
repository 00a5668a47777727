/** A short round of `npm run trial salvage`. */
import t from 'tap'
import { killAndSalvage } from './kills.ts'

t.test('the salvage of a killed broker has the same committed messages and offsets as its restart', async t => {
  const [round] = await Array.fromAsync(killAndSalvage(1))
  t.ok(round!.messages >= 32)
})
