/**
 * Nanoseconds of CPU for each entry of a timing wheel that holds a million: to insert it, to cancel it, and to hand it
 * out when it is due. `npm run bench timing-wheel`
 */
import { seededRandom } from '../src/base/prng.ts'
import { TimingWheel } from '../src/runtime/timing-wheel.ts'
import { benchOptions, Checksum, figure, type Measurement, median, Results, seed, total } from './harness.ts'

const start = 1_700_000_000_000
/** As the actor of a thread asks in one turn. */
const turnMax = 10_000
/** Times are due within so many milliseconds. */
const spans = { '1 ms': 1, '30 s': 30_000, '40 days': 40 * 24 * 3_600_000 }

const options = benchOptions()
const results = new Results('timing-wheel', options)
const count = options.smoke ? 1000 : 1_000_000

function measured (run: (checksum: Checksum) => number): Measurement {
  const checksum = new Checksum()
  const begin = process.hrtime.bigint()
  const beginCpu = process.cpuUsage()
  const messages = run(checksum)
  const { user, system } = process.cpuUsage(beginCpu)
  return {
    messages,
    bytes: 0,
    seconds: Number(process.hrtime.bigint() - begin) / 1e9,
    cpu: { user: user / 1e6, system: system / 1e6 },
    checksum: checksum.toString()
  }
}

/** Fills a wheel, cancels every other entry and lets time pass from one due time to the next. */
function steps (spanMs: number): Record<string, () => Measurement> {
  const random = seededRandom(seed)
  const due = Float64Array.from({ length: count }, () => start + 1 + Math.floor(random.next() * spanMs))
  const wheel = new TimingWheel(start)
  return {
    insert: () => measured(() => {
      for (let item = 0; item < count; item++) wheel.insert(item % 2, item, due[item]!)
      return count
    }),
    cancel: () => measured(checksum => {
      wheel.removeOf(owner => owner === 0, 0, Infinity)
      checksum.add(wheel.count)
      return count / 2
    }),
    'hand out': () => measured(checksum => {
      const visit = (_owner: number, item: number): void => {
        checksum.add(item)
      }
      for (let now = start; wheel.count > 0; now = Math.max(now, wheel.nextDue)) wheel.advance(now, visit, turnMax)
      return count / 2
    })
  }
}

for (const [span, spanMs] of Object.entries(spans)) {
  const nanoseconds: Record<string, number[]> = {}
  for (let round = 0; round < options.rounds; round++) {
    for (const [step, run] of Object.entries(steps(spanMs))) {
      // Each step needs the ones before, also when their results are there already.
      const measurement = run()
      const { cpuPerMillion } = await results.measure('timing-wheel', { span, step }, () => measurement, round)
      ;(nanoseconds[step] ??= []).push(total(cpuPerMillion)! * 1000)
    }
  }
  for (const [step, all] of Object.entries(nanoseconds)) {
    console.log(`${step.padEnd(8)} due within ${span.padEnd(8)} ${figure(median(all)).padStart(6)} ns`)
  }
}
