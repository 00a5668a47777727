/**
 * `npm run trial share`: see trial.ts.
 *
 *   --part A,B    only these parts: java, franz-go, confluent-kafka, renewal, slow-polls, locks, console, performance,
 *                 restarts, restarts-franz-go, restarts-sdk, parking, kills
 *   --restarts N  graceful restarts of one broker after another, in each part that has them; default 6
 *   --partitions N  the partitions of their topic; default 12
 *   --poll-ms N   the work for one poll during the restarts; default 900
 *   --jvms N      JVMs with ten consumers each in the last part; default 5
 *   --keys N      its keys; default 10000
 *   --kills N     its SIGKILLs, of brokers and JVMs in turn; default 50
 *   --lock-ms N   the duration of a lock, which an overloaded machine needs longer; default 10000
 *   --rounds N    the records of each of the 90 keys in slow-polls; default 4
 *   --seed N      chooses the failing records and the killed JVMs, but not the timing
 */
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { choices, wholeNumber } from '../groups/steps.ts'
import { Results } from '../results.ts'
import { partNames, runShare } from './trial.ts'

const { values } = parseArgs({
  options: {
    part: { type: 'string', default: partNames.join() },
    restarts: { type: 'string', default: '6' },
    partitions: { type: 'string', default: '12' },
    'poll-ms': { type: 'string', default: '900' },
    jvms: { type: 'string', default: '5' },
    keys: { type: 'string', default: '10000' },
    kills: { type: 'string', default: '50' },
    'lock-ms': { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '4' },
    seed: { type: 'string', default: String(randomInt(1_000_000)) }
  }
})
const parts = choices(values.part, partNames)
const seed = wholeNumber(values.seed)
const size = {
  restarts: wholeNumber(values.restarts),
  partitions: wholeNumber(values.partitions),
  pollMs: wholeNumber(values['poll-ms']),
  keyWaitMsMax: 10_000,
  jvms: wholeNumber(values.jvms),
  consumersPerJvm: 10,
  slowConsumers: 3,
  rounds: wholeNumber(values.rounds),
  pollLockMs: wholeNumber(values['lock-ms']),
  keys: wholeNumber(values.keys),
  kills: wholeNumber(values.kills),
  lockMs: wholeNumber(values['lock-ms'])
}

const results = new Results()
await results.run(`share groups, seed ${seed}`, async () => await runShare(parts, size, seed))
results.finish()
