/**
 * A consumer in a process of its own, which can be killed: `node member.ts BROKER NAME`. Its work depends on the value of a message:
 * `poison` ends the process; of numbers each third one always fails, and of the others every second one does the first time.
 * It prints `begin VALUE` and `done VALUE`.
 */
import { flushCompileCache } from 'node:module'
import { RingMQ } from '../../../src/index.ts'
import { billing } from './kit.ts'

const [broker, name] = process.argv.slice(2) as [string, string]

let isFirst = true

await new RingMQ({ brokers: broker }).retryingConsumer({ ...billing, transactionalId: name, onError: () => {} }).run(
  ({ value, attempt }) => {
    console.log(`begin ${value}`)
    // Who is killed leaves nothing behind, and the next one would compile all again.
    if (isFirst) flushCompileCache()
    isFirst = false
    if (String(value) === 'poison') process.kill(process.pid, 'SIGKILL')
    const number = Number(value)
    if (number % 3 === 0 || (number % 2 === 0 && attempt === 1)) throw new Error(`not ${value}`)
    console.log(`done ${value}`)
  }
)
