/**
 * The long trials of security, on broker processes that they start on loopback. They need Linux.
 *
 * `npm run trial security -- [--trial upgrade|fuzz|flood|secrets|certificates|large-requests] [--inputs 2000000]
 * [--seed S] [--connections 1000] [--seconds 60] [--only PATTERN] [--root CHECKOUT] [--short]`
 *
 * The last two apply to `large-requests`: they select requests by their titles, and the checkout whose broker runs.
 *
 * - **`upgrade`:** A cluster of the last release goes through `migrate` to `on` under load, and rotates its
 *   certificate and secret. No message or job is lost or repeated.
 * - **`certificates`:** Three brokers replace a CA from `openssl` while Java, librdkafka and the SDK work. No call
 *   fails, and revoked certificates are refused.
 * - **`fuzz`:** Two million mutated inputs reach all ports. The broker neither crashes nor allows an unauthorized
 *   change, and responds or closes the connection within 20 s. Its peak RSS grows by at most 10% in the second half.
 * - **`secrets`:** Planted secrets are used rightly and wrongly. None appears in any output or file.
 * - **`flood`:** 1,000 connections never log in. Clients see no election or error.
 * - **`large-requests`:** Every API gets its largest lists and longest names, derived from its definition, and
 *   compressed batches that grow. The broker sees 512 MiB. No thread ends, and memory and stalls stay within the threat
 *   model.
 */
import { parseArgs } from 'node:util'
import t, { type Test } from 'tap'
import { firstSeed } from '../../support/seeds.ts'

const { values } = parseArgs({
  options: {
    trial: { type: 'string', default: 'upgrade,fuzz,flood,secrets,certificates,large-requests' },
    inputs: { type: 'string', default: '2000000' },
    seed: { type: 'string', default: String(firstSeed) },
    connections: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '60' },
    only: { type: 'string' },
    root: { type: 'string' },
    short: { type: 'boolean', default: false }
  }
})

function count (name: 'inputs' | 'seed' | 'connections' | 'seconds'): number {
  if (!/^\d+$/.test(values[name])) throw new Error(`--${name} ${values[name]}: it must be a whole number`)
  return Number(values[name])
}

const options = {
  isShort: values.short,
  only: values.only,
  root: values.root,
  inputs: count('inputs'),
  seed: count('seed'),
  connections: count('connections'),
  seconds: count('seconds')
}
const trials: Readonly<Record<string, (t: Test) => Promise<void>>> = {
  upgrade: async t => await (await import('./upgrade.ts')).upgrade(t, options),
  certificates: async t => await (await import('./certificates.ts')).certificates(t, options),
  fuzz: async t => await (await import('./fuzz.ts')).fuzz(t, options),
  flood: async t => await (await import('./flood.ts')).flood(t, options),
  'large-requests': async t => await (await import('./large-requests.ts')).largeRequests(t, options),
  secrets: async t => await (await import('./secrets.ts')).secrets(t, options)
}
const names = values.trial.split(',')
if (!names.every(name => name in trials)) throw new Error(`--trial: there are ${Object.keys(trials).join(', ')}`)

const timeout = 3_600_000
t.setTimeout(names.length * timeout)
for (const name of names) await t.test(name, { timeout }, trials[name]!)
