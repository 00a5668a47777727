import { Project } from '../project.ts'
import type { Target } from '../target.ts'
import { jestPackage, testCount, testTimeout, writeTests } from '../test-runners.ts'
import { checkSteps } from '../workload.ts'

export const target: Target = {
  about: 'Jest with ES modules',
  isLight: false,
  async run (t) {
    const project = await Project.install(jestPackage)
    writeTests(project, 'jest', "import { jest } from '@jest/globals'")
    const output = await project.output([
      'node',
      '--experimental-vm-modules',
      'node_modules/jest/bin/jest.js',
      '--runInBand',
      '--cacheDirectory=cache',
      testTimeout
    ])
    t.match(output, `${testCount} passed, ${testCount} total`)
    checkSteps(t, output)
  }
}
