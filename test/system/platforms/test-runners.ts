/** The test files that Jest and Vitest both run. */
import { saveJestFiles } from './manual.ts'
import type { Project } from './project.ts'

export const jestPackage = 'jest@30.5.2'
export const testTimeout = '--testTimeout=300000'
/** The tests of the guide, of fake timers and of the workload. */
export const testCount = 8

/** @param fake  the runner's object @param imports  what an ES module imports from the runner */
export function writeTests (project: Project, fake: 'jest' | 'vi', imports?: string): void {
  const adapt = (code: string): string =>
    imports === undefined ? code : `${imports}\n` + code
      .replace(/^const (.*) = require\((.*)\)$/gm, 'import $1 from $2')
      .replaceAll('require(', 'await import(')
      .replaceAll('jest.', `${fake}.`)
  if (imports !== undefined) project.write('package.json', '{ "type": "module" }')
  saveJestFiles(project, adapt)
  project.write(
    'timers.test.js',
    adapt(`
const testFakeTimers = require('./fake-timers.cjs')
const time = { on: jest.useFakeTimers, off: jest.useRealTimers, advance: jest.advanceTimersByTimeAsync }
testFakeTimers(test, time, async () => [require('ringmq'), require('ringmq/jobs')])
`)
  )
  project.write(
    'workload.test.js',
    adapt(`
const { RingMQ, startBroker } = require('ringmq')
const { runSteps } = require('./steps.${imports === undefined ? 'cjs' : 'mjs'}')
test('the workload', async () => {
  const broker = await startBroker({ dataDir: 'memory', port: 0 })
  process.stdout.write('\\n' + await runSteps(RingMQ, require('ringmq/jobs'), { brokers: broker.address }) + '\\n')
  await broker.close()
})
`)
  )
}
