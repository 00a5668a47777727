/** The packed package on the oldest Node.js, and with the programs of the guides to Jest and to bundlers. */
import { join } from 'node:path'
import t from 'tap'
import { deployBundle, saveJestFiles } from './manual.ts'
import { Project } from './project.ts'
import { everyChangeTarget, testTargets } from './target.ts'
import { jestPackage, testTimeout } from './test-runners.ts'
import { npmTools } from './tools.ts'

const timeout = 900_000

testTargets(t, (_, name) => name === everyChangeTarget)

t.test('the guide to test runners', { timeout }, async t => {
  const [project, tools] = await Promise.all([Project.install(), npmTools(jestPackage)])
  saveJestFiles(project)
  const jest = ['node', join(tools, 'jest/bin/jest.js'), '--runInBand', '--cacheDirectory=cache', testTimeout]
  t.match(await project.output(jest), /^Tests: +2 passed, 2 total$/m)
})

t.test('the guide to bundlers', { timeout }, async t => {
  const project = await Project.install()
  const env = { RINGMQ_BROKER: (await project.startBroker(t)).address }
  t.equal(await (await deployBundle(project)).output(['node', 'order.mjs'], env), 'sent\n')
})
