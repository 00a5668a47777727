/**
 * `npm run trial ecosystem`: Kafka's stream processors and connectors on three real brokers.
 *
 *   --trial A,B    only these trials: streams, connect, mirror, quix, faust, debezium, flink, flink-pooling,
 *                  spark-structured, spark-dstream, kafka-go, kafka-python-2, streams-restore
 *   --kills N      SIGKILLs in the first three trials, of brokers and of the program in turn; default 50
 *   --changes N    leader changes while nothing is produced, in the trials from debezium to kafka-python-2;
 *                  default 10
 *   --workers N    workers of Kafka Connect; default 2
 *   --seed N       chooses the words and the victims, but not the timing
 *
 * The brokers compact every second, and the trials check in each replica's files that a program's state was compacted.
 */
import { parseArgs } from 'node:util'
import { Results } from '../kafka-clients/results.ts'
import { runTrials, trials } from './trials.ts'

const { values } = parseArgs({
  options: {
    trial: { type: 'string', default: Object.keys(trials).join() },
    kills: { type: 'string', default: '50' },
    changes: { type: 'string', default: '10' },
    workers: { type: 'string', default: '2' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1_000_000)) }
  }
})

function whole (name: 'kills' | 'changes' | 'workers' | 'seed', min: number, max: number): number {
  const value = Number(values[name])
  if (Number.isInteger(value) && value >= min && value <= max) return value
  throw new Error(`--${name} ${values[name]}: expected ${min} to ${max}`)
}

const names = values.trial.split(',')
for (const name of names) {
  if (!Object.hasOwn(trials, name)) throw new Error(`--trial ${name}: there are ${Object.keys(trials).join(', ')}`)
}
const size = {
  kills: whole('kills', 0, 1000),
  leaderChanges: whole('changes', 1, 100),
  workers: whole('workers', 1, 5),
  seed: whole('seed', 0, 2 ** 31)
}

console.log(`seed=${size.seed}`)
const results = new Results()
await runTrials(names, size, results)
results.finish()
