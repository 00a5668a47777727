/** The chart's pod serves as process 1, with its own user and mounts, and keeps its messages at a new address. */
import { join } from 'node:path'
import t from 'tap'
import { runProgram } from '../../support/process-stats.ts'
import { needs } from '../../system/deploy/tools.ts'
import { withoutPods } from './node/network.ts'

const withinMs = 600_000

t.test('one secured pod', { skip: needs('helm').skip || withoutPods(), timeout: withinMs }, async t => {
  const { stdout } = await runProgram(process.execPath, [join(import.meta.dirname, 'one-pod.ts')], { withinMs })
  t.match(stdout, 'the pod works')
})
