/**
 * `npm run test:ecosystem`: Kafka's stream processors and connectors on three real brokers that compact all the time.
 * `npm run test:streams` runs only the trial of Kafka Streams.
 *
 *   --trial A,B    only these trials: streams, connect, mirror, quix, faust
 *   --kills N      SIGKILLs in each trial with a JVM, of brokers and of the program in turn; default 50
 *   --workers N    workers of Kafka Connect; default 2
 *   --seed N       chooses the words and the victims, but not the timing
 */
import { parseArgs } from 'node:util'
import { Results } from '../clients/results.ts'
import { runTrials, trials } from './trials.ts'

const { values } = parseArgs({
  options: {
    trial: { type: 'string', default: Object.keys(trials).join() },
    kills: { type: 'string', default: '50' },
    workers: { type: 'string', default: '2' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1_000_000)) }
  }
})

function whole (name: 'kills' | 'workers' | 'seed', min: number, max: number): number {
  const value = Number(values[name])
  if (Number.isInteger(value) && value >= min && value <= max) return value
  throw new Error(`--${name} ${values[name]}: expected ${min} to ${max}`)
}

const names = values.trial.split(',')
for (const name of names) {
  if (!Object.hasOwn(trials, name)) throw new Error(`--trial ${name}: there are ${Object.keys(trials).join(', ')}`)
}
const size = { kills: whole('kills', 0, 1000), workers: whole('workers', 1, 5), seed: whole('seed', 0, 2 ** 31) }

console.log(`seed=${size.seed}`)
const results = new Results()
await runTrials(names, size, results)
results.finish()
