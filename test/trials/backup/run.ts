/**
 * `npm run trial backup`: see trial.ts.
 *
 *   --backups N    default 100; the first tenth is made without faults
 *   --s3           keeps the backups in SeaweedFS, and disturbs one request in 20
 *   --seed N       chooses the victims and the moments of the faults, but not the timing of the load
 */
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { Results } from '../../system/kafka-clients/results.ts'
import type { Fault } from './backups.ts'
import { range } from './load.ts'
import { Report } from './report.ts'
import { runTrial } from './trial.ts'
import { startUnreliableS3 } from './unreliable-s3.ts'

const pauseMsMax = 1500
const quickFaults: Fault[] = ['broker killed', 'partitions moved', 'backup killed', 'none']
/** Waiting for a purge is slow, so it is rare. The cycles differ in length, so that each fault meets several sizes. */
const faults: Fault[] = [...quickFaults, 'tombstones purged', ...range(4).flatMap(() => quickFaults)]
const sizes = [1, 3, 1, 2, 1, 1, 1, 4, 1, 1, 1, 1, 3, 1, 1, 1, 2, 1, 1, 1]

const { values } = parseArgs({
  options: {
    backups: { type: 'string', default: '100' },
    s3: { type: 'boolean', default: false },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1_000_000)) }
  }
})
const [backups, seed] = [Number(values.backups), Number(values.seed)]
assert.ok(Number.isInteger(backups) && backups >= 1 && backups <= 1000, '--backups must be from 1 to 1000')
const calmBackups = Math.ceil(backups / 10)

console.log(`seed=${seed}`)
const report = new Report(line => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`))
const results = new Results()
await results.run(`${backups} backups, each restored`, async () => {
  await using store = values.s3 ? await startUnreliableS3(seed, report) : undefined
  await runTrial({
    store,
    seed,
    threads: 2,
    calmBackups,
    faults: range(backups - calmBackups).map(index => faults[index % faults.length]!),
    targets: range(backups).map(index => ({
      brokers: sizes[index % sizes.length]!,
      threads: index % 11 === 2 ? 3 : 1,
      isKilled: [1, 4].includes(index % 7)
    }))
  }, report)
})
for (const what of Object.keys(report.counts).sort()) {
  console.log(`${String(report.counts[what]).padStart(10)}  ${what}`)
}
const { pauseMs, transactionMs } = report.calm
console.log(`Without faults, the longest pause took ${pauseMs} ms, and the longest transaction ${transactionMs} ms.`)
// A backup never reports more than this limit, so reaching it counts as exceeding it.
await results.run(`transactions pause for less than ${pauseMsMax} ms`, async () => assert.ok(pauseMs < pauseMsMax))
results.finish()
