/**
 * `npm run trial clients-secured`: third-party software on three brokers with TLS, logins and ACLs.
 *
 *   --part A,B        only these parts: clients, tools, streams, connect
 *   --client A,B      only these clients
 *   --mechanism A,B   only these mechanisms
 *   --short           only one mechanism for each client
 */
import { parseArgs } from 'node:util'
import { runTrials } from '../../stream-processors/trials.ts'
import { mechanisms } from '../login.ts'
import { Results } from '../results.ts'
import { fullRounds, runSecuredSuite, shortRounds } from './suite.ts'

const { values } = parseArgs({
  options: {
    part: { type: 'string' },
    client: { type: 'string' },
    mechanism: { type: 'string' },
    short: { type: 'boolean', default: false }
  }
})

function chosen (flag: 'part' | 'client' | 'mechanism', all: readonly string[]): readonly string[] {
  const names = values[flag]?.split(',') ?? all
  for (const name of names) if (!all.includes(name)) throw new Error(`--${flag} ${name}: there are ${all.join(', ')}`)
  return names
}

const trials = ['streams', 'connect']
const parts = chosen('part', ['clients', 'tools', ...trials])
const clientNames = chosen('client', fullRounds.map(({ client }) => client.name))
const mechanismNames = chosen('mechanism', mechanisms)
const rounds = (values.short ? shortRounds : fullRounds)
  .filter(({ client }) => parts.includes('clients') && clientNames.includes(client.name))
  .map(({ client, mechanisms }) => ({ client, mechanisms: mechanisms.filter(name => mechanismNames.includes(name)) }))

const results = new Results()
if (rounds.length > 0 || parts.includes('tools')) await runSecuredSuite(rounds, parts.includes('tools'), results)
const size = { kills: 2, workers: 1, seed: 1, isSecured: true }
await runTrials(trials.filter(name => parts.includes(name)), size, results)
results.finish()
