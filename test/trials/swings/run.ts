/**
 * `npm run trial swings`: see trial.ts. It needs Java, and uses about half a core.
 *
 *   --minutes N        the length of the run; 10 by default
 *   --swing-seconds N  how long appends stay expensive, and then cheap; 60
 *   --rate N           messages a second; 100
 *   --partitions N     of the topic; 100
 *   --threads N        of each broker; 3
 *   --turn-ms N        how long each turn of an overloaded thread blocks; 2
 *   --no-backoff       packs in every calm swing, whereas the balancer learns to wait longer
 *   --forced           moves all replicas once in each swing, `--at-once` at a time, and slows nothing down
 *   --earlier COMMIT   the third broker runs this commit
 */
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { checkOut } from '../../support/earlier-commit.ts'
import { median } from '../../../bench/harness.ts'
import { movesAtOnceMax } from '../../../src/broker/thread-balance/shedding.ts'
import { runTrial } from './trial.ts'
import { lineOf, verdictsOf } from './verdicts.ts'

const option = (value: number) => ({ type: 'string', default: String(value) } as const)
const { values } = parseArgs({
  options: {
    minutes: option(10),
    'swing-seconds': option(60),
    rate: option(100),
    partitions: option(100),
    threads: option(3),
    'turn-ms': option(2),
    'at-once': option(movesAtOnceMax),
    'no-backoff': { type: 'boolean', default: false },
    forced: { type: 'boolean', default: false },
    earlier: { type: 'string' }
  }
})

function numberOf (name: Exclude<keyof typeof values, 'no-backoff' | 'forced' | 'earlier'>): number {
  assert.ok(Number(values[name]) > 0, `--${name} takes a positive number`)
  return Number(values[name])
}

const outcome = await runTrial({
  swings: Math.max(1, Math.round(60 * numberOf('minutes') / numberOf('swing-seconds'))),
  swingMs: 1000 * numberOf('swing-seconds'),
  warmUpMs: 10_000,
  partitions: numberOf('partitions'),
  perSecond: numberOf('rate'),
  threads: numberOf('threads'),
  turnMs: numberOf('turn-ms'),
  hasBackoff: !values['no-backoff'],
  forced: values.forced ? { atOnce: numberOf('at-once'), pauseMs: 1000 } : undefined,
  earlierRoot: values.earlier === undefined ? undefined : checkOut(values.earlier),
  onSwing: swing => console.log(`       ${process.uptime().toFixed(0)} s, ${lineOf(swing)}`)
})
const { movesMs, warnings } = outcome
if (values.forced) console.log(`       a move took ${median(movesMs)} ms, and at most ${Math.max(...movesMs)}`)
console.log([`       the brokers logged ${warnings.length} warnings`, ...warnings.slice(0, 10)].join('\n       '))
for (const { isMet, text } of verdictsOf(outcome)) {
  console.log(`${isMet === undefined ? '      ' : isMet ? 'ok    ' : 'not ok'} ${text}`)
  if (isMet === false) process.exitCode = 1
}
