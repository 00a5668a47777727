/**
 * Upgrades three brokers of 0.2.0 at once, which lowers end offsets, under consumers of Java, librdkafka, franz-go,
 * kafkajs and the SDK. Four rounds cover all variants.
 *
 * `npm run trial upgrade -- [--rounds 0,1,2,3] [--short]`
 *
 * The 20 groups must neither skip nor repeat a message. The trial reports, but allows, a repeat by a member that had to
 * rejoin its group before it could commit, which happens on an overloaded machine.
 */
import { parseArgs } from 'node:util'
import t from 'tap'
import { clients } from '../clients.ts'
import { upgradeTrial } from './trial.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '0,1,2,3' },
    short: { type: 'boolean', default: false }
  }
})
if (!/^\d+(,\d+)*$/.test(values.rounds)) throw new Error(`--rounds ${values.rounds}: it must be a list such as 0,1`)
const rounds = values.rounds.split(',').map(Number)
const chosen = clients.filter(({ name }) => ['java', 'confluent-kafka', 'franz-go', 'kafkajs'].includes(name))

const timeout = 1_800_000
t.setTimeout(rounds.length * timeout)
await Promise.all(chosen.map(async client => await client.prepare()))
for (const round of rounds) {
  await t.test(
    `round ${round}`,
    { timeout },
    t => upgradeTrial(t, { clients: chosen, round, isShort: values.short })
  )
}
