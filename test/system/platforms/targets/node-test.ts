import { Project } from '../project.ts'
import type { Target } from '../target.ts'

const program = `
import { mock, test } from 'node:test'
import testFakeTimers from './fake-timers.cjs'
const realImmediate = setImmediate
async function advance (ms) {
  await new Promise(realImmediate)
  mock.timers.tick(ms)
  await new Promise(realImmediate)
}
const time = { on: () => mock.timers.enable({ now: Date.now() }), off: () => mock.timers.reset(), advance }
testFakeTimers(test, time, () => Promise.all([import('ringmq'), import('ringmq/jobs')]))
`

export const target: Target = {
  about: 'the fake timers of node:test',
  isLight: true,
  async run (t) {
    const project = await Project.install()
    project.write('timers.test.mjs', program)
    t.match(
      await project.output(['node', '--test-reporter=tap', '--test-force-exit', 'timers.test.mjs']),
      /^# pass 5$/m
    )
  }
}
