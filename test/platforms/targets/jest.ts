import { build } from 'esbuild'
import { Project } from '../project.ts'
import type { Target } from '../target.ts'
import { jestPackage, testCount, testTimeout, writeTests } from '../test-runners.ts'
import { checkSteps } from '../workload.ts'

export const target: Target = {
  about: 'Jest without any configuration',
  isLight: true,
  async run (t) {
    const project = await Project.install(jestPackage)
    writeTests(project, 'jest')
    await build({ entryPoints: [project.path('steps.mjs')], outfile: project.path('steps.cjs'), format: 'cjs' })
    const output = await project.output([
      'node',
      'node_modules/jest/bin/jest.js',
      '--runInBand',
      '--cacheDirectory=cache',
      testTimeout
    ])
    t.match(output, `${testCount} passed, ${testCount} total`)
    checkSteps(t, output)
  }
}
