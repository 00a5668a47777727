/** `npm run trial redeploys -- [--deployments 100] [--work-ms 50000] [--seed 1]`: see trial.ts. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { runTrial } from './trial.ts'

const { values } = parseArgs({
  options: {
    deployments: { type: 'string', default: '100' },
    'work-ms': { type: 'string', default: '50000' },
    seed: { type: 'string', default: '1' }
  }
})
const [deployments, workMsMax, seed] = [Number(values.deployments), Number(values['work-ms']), Number(values.seed)]
const folder = mkdtempSync(join(tmpdir(), 'ringmq-deployments-'))
const results = await runTrial({ folder, deployments, workMsMax, seed, hasHopeless: true, print: console.log })
  .finally(() => rmSync(folder, { recursive: true, force: true }))
for (const { service, orders, slowestStopMs, givenUp, problems, warnings } of results) {
  const stop = `the slowest stop took ${(slowestStopMs / 1000).toFixed(1)} s`
  console.log(
    `${
      problems.length === 0 ? 'ok    ' : 'not ok'
    }  ${service}: ${deployments} deployments, ${orders} orders, ${givenUp} given up, ${stop}`
  )
  for (const problem of problems) console.log(`        ${problem}`)
  for (const [warning, count] of warnings) console.log(`        stderr, ${count} times: ${warning}`)
}
process.exitCode = results.every(({ problems }) => problems.length === 0) ? 0 : 1
