/** A short round of `npm run trial late-network`, with each spell once. */
import t from 'tap'
import { spells } from './spells.ts'
import { runTrial } from './trial.ts'

const spellCount = Object.keys(spells).length
const { ledger, throttles } = await runTrial(t, { spellCount, spellMsMax: 4000, seed: 1 })
t.strictSame(Object.fromEntries(ledger.problems), {})
t.same([ledger.puts.size, ledger.sent.length], [100 * spellCount, 500 * spellCount])
t.ok(throttles > 0 && ledger.cancels.size > 0, 'the quota and the cancellations took effect')
