/**
 * `npm run trial killed-workers -- [--rounds 3] [--jobs 1000] [--cases N]` has two parts.
 *
 * One of five workers is killed with 20 long jobs in flight. The jobs of another tube wait at most twice as long as
 * without the kill. Rounds with and without a kill alternate.
 *
 * One job among `--jobs` others ends its process, at a concurrency of 20. It is buried, and no other is. That also
 * holds with few `crashRetries`, and for jobs that two kills have hit before. `--cases` runs only the first of these.
 */
import { parseArgs } from 'node:util'
import { runPoison, waitsOfMails } from './trial.ts'

const cases = [
  { poisonMs: 0, kills: 2, crashRetries: 1 },
  { poisonMs: 0 },
  { poisonMs: 200 },
  { poisonMs: 0, crashRetries: 1 },
  { poisonMs: 0, kills: 2 },
  { poisonMs: 200, kills: 2 }
]
/** A single wait below this says more about the machine than about the queue. */
const noiseMs = 100

const number = (value: number) => ({ type: 'string', default: String(value) }) as const
const { values } = parseArgs({ options: { rounds: number(3), jobs: number(1000), cases: number(cases.length) } })

function report (isGood: boolean, text: string): void {
  console.log(`${isGood ? 'ok' : 'FAILED'}: ${text}`)
  if (!isGood) process.exitCode = 1
}

const [calm, killed]: [number[], number[]] = [[], []]
for (let round = 0; round < Number(values.rounds); round++) {
  calm.push(...await waitsOfMails(false))
  killed.push(...await waitsOfMails(true))
}
for (const [name, share] of calm.length === 0 ? [] : Object.entries({ median: 0.5, p99: 0.99, longest: 1 })) {
  const at = (waits: number[]): number => waits.sort((a, b) => a - b)[Math.ceil(share * waits.length) - 1]!
  report(
    at(killed) <= Math.max(2 * at(calm), name === 'median' ? 0 : noiseMs),
    `the ${name} wait in another tube is ${at(killed).toFixed(1)} ms with a kill, and ${at(calm).toFixed(1)} ms without`
  )
}
for (const one of cases.slice(0, Number(values.cases))) {
  const result = await runPoison({ jobs: Number(values.jobs), ...one })
  report(result.isPoisonBuried && result.othersBuried === 0, `${JSON.stringify(one)} gives ${JSON.stringify(result)}`)
}
