/** `npm run trial threads -- [--threads 16,5,32] [--rounds 6] [--root DIR]`: see trial.ts. It needs Linux. */
import { parseArgs } from 'node:util'
import t from 'tap'
import { roundMsMax, runTrial } from './trial.ts'

const { values } = parseArgs({
  options: {
    threads: { type: 'string', default: '16' },
    rounds: { type: 'string', default: '6' },
    root: { type: 'string' }
  }
})

function count (text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--threads and --rounds take whole numbers from 1, not "${text}"`)
  return Number(text)
}

const threads = values.threads.split(',').map(count)
const length = count(values.rounds)
const rounds = Array.from({ length }, (_, index) => ({
  threads: threads[index % threads.length]!,
  hasTls: index >= length >> 1,
  isHeavy: true
}))
t.setTimeout(length * roundMsMax)
await runTrial(t, rounds, values.root)
