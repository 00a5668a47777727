/**
 * A consumer in its own process, so that tests can kill it: `node member.ts BROKER NAME`. The handler depends on the
 * message's value. `poison` ends the process. Every third number always fails, and every second one of the rest fails
 * on its first attempt. It prints `begin VALUE` and `done VALUE`.
 */
import { flushCompileCache } from 'node:module'
import { RingMQ } from '../../../src/index.ts'
import { billing } from './kit.ts'

const [broker, name] = process.argv.slice(2) as [string, string]

let isFirst = true

await new RingMQ({ brokers: broker }).retryingConsumer({ ...billing, transactionalId: name, onError: () => {} })
  .forEach(
    ({ value, attempt }) => {
      console.log(`begin ${value}`)
      // A killed process writes no compile cache, so the next one would compile everything again.
      if (isFirst) flushCompileCache()
      isFirst = false
      if (String(value) === 'poison') process.kill(process.pid, 'SIGKILL')
      const number = Number(value)
      if (number % 3 === 0 || (number % 2 === 0 && attempt === 1)) throw new Error(`not ${value}`)
      console.log(`done ${value}`)
    }
  )
