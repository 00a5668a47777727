import { Project } from '../project.ts'
import type { Target } from '../target.ts'
import { testCount, testTimeout, writeTests } from '../test-runners.ts'
import { checkSteps } from '../workload.ts'

export const target: Target = {
  about: 'Vitest without any configuration',
  isLight: true,
  async run (t) {
    const project = await Project.install('vitest@5.1.2')
    writeTests(project, 'vi', "import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'")
    const output = await project.output([
      'node',
      'node_modules/vitest/vitest.mjs',
      'run',
      '--maxWorkers=1',
      '--hookTimeout=300000',
      testTimeout
    ])
    t.match(output, `${testCount} passed (${testCount})`)
    checkSteps(t, output)
  }
}
