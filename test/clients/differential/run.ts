/**
 * `npm run trial differential`: takes the same steps in Apache Kafka and RingMQ, and fails if clients can tell the two
 * apart by more than gaps between messages. docs/internals/testing.md describes the method.
 *
 *   --seed N                    the same steps again, but not the same timing
 *   --steps N                   of all topics together
 *   --topics N, --restarts N
 *   --commit REV, --root DIR    the brokers of an earlier commit or of another checkout
 *   --continue                  does not stop at the first difference, and lists every kind
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { checkOut } from '../../../bench/earlier-commit.ts'
import { runDifferential } from './trial.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    steps: { type: 'string', default: '2000' },
    topics: { type: 'string', default: '40' },
    restarts: { type: 'string', default: '4' },
    commit: { type: 'string' },
    root: { type: 'string' },
    continue: { type: 'boolean', default: false }
  }
})

function countOf (name: 'seed' | 'steps' | 'topics' | 'restarts', least: number): number {
  const count = Number(values[name])
  if (!Number.isInteger(count) || count < least) throw new Error(`--${name} takes a whole number from ${least} on`)
  return count
}

await runDifferential({
  seed: countOf('seed', 0),
  steps: countOf('steps', 1),
  topics: countOf('topics', 1),
  restarts: countOf('restarts', 0),
  root: values.commit === undefined ? values.root && resolve(values.root) : checkOut(values.commit),
  continues: values.continue,
  log: line => console.log(`${process.uptime().toFixed(0).padStart(5)} s  ${line}`)
})
