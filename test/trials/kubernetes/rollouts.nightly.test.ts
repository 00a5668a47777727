/** `npm run trial kubernetes -- rollouts`. */
import { join } from 'node:path'
import t from 'tap'
import { runProgram } from '../../support/process-stats.ts'
import { needs } from '../../system/deploy/tools.ts'
import { withoutRelease } from '../last-release.ts'
import { withoutPods } from './node/network.ts'

const withinMs = 1_140_000
const skip = needs('helm', 'micromamba').skip || withoutRelease || withoutPods()

t.test('Kubernetes drives each rollout to its end, and no send fails', { skip, timeout: withinMs }, async t => {
  const { stdout } = await runProgram(process.execPath, [join(import.meta.dirname, 'run.ts'), 'rollouts'], { withinMs })
  t.comment(stdout)
  t.match(stdout, 'rollouts: passed')
})
