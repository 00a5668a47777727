/** The package `ringmq-client` as its users get it. */
import { globSync, mkdirSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { esbuild } from '../platforms/manual.ts'
import { installNode, oldestNode } from '../platforms/tools.ts'
import { clientProject } from './client-project.ts'
import { root, startBrokerProcess } from './kit.ts'

const [project, oldNode, brokers] = await Promise.all([clientProject(), installNode(oldestNode), startBrokerProcess(t)])

const steps = ['none', 'gzip', 'zstd', 'lz4', 'snappy', 'group', 'transaction', 'brokerJobs', 'cron', 'memoryJobs']
const work = `import('./steps.mjs')
  .then(({ runSteps }) => runSteps(RingMQ, jobs, { brokers: '${brokers}' }, { steps: ${JSON.stringify(steps)} }))
  .then(console.log)`
project.write(
  'module.mjs',
  `import { RingMQ } from 'ringmq-client'\nimport * as jobs from 'ringmq-client/jobs'\n${work}`
)
project.write(
  'common.cjs',
  `const { RingMQ } = require('ringmq-client'), jobs = require('ringmq-client/jobs');\n${work}`
)
await project.output([esbuild, 'module.mjs', '--bundle', '--platform=node', '--format=esm', '--outfile=bundle.mjs'])
const forms = {
  'an ES module': ['module.mjs'],
  CommonJS: ['common.cjs'],
  'CommonJS that cannot load ES modules, as under Jest': ['--no-experimental-require-module', 'common.cjs'],
  'a bundle': ['bundle.mjs']
}

t.test('it installs at most 15 packages and 12 MiB, and nothing of the broker', async t => {
  const { packages } = JSON.parse(readFileSync(project.path('node_modules/.package-lock.json'), 'utf8'))
  const paths = globSync(project.path('node_modules/**'))
  const [count, mib] = [
    Object.keys(packages).length,
    paths.reduce((sum, path) => sum + statSync(path).size, 0) / 2 ** 20
  ]
  t.ok(count <= 15, `${count} packages`)
  t.ok(mib <= 12, `${mib.toFixed(1)} MiB`)
  t.same(
    globSync('*', { cwd: project.path('node_modules/ringmq-client/dist') }).sort(),
    ['base', 'cjs', 'client', 'config', 'jobs', 'protocol', 'security']
  )
})

for (const [version, node] of [[process.versions.node, 'node'], [oldestNode, oldNode]] as const) {
  t.test(`messages with each codec, and jobs, work on Node.js ${version}`, async t => {
    for (const [form, words] of Object.entries(forms)) {
      t.equal(await project.output([node, ...words]), steps.map(step => `passed: ${step}\n`).join(''), form)
    }
  })
}

t.test('its types compile', async t => {
  mkdirSync(project.path('node_modules/@types'))
  symlinkSync(join(root, 'node_modules/@types/node'), project.path('node_modules/@types/node'))
  project.write(
    'typed.mts',
    `import { RingMQ } from 'ringmq-client'
    import { Task } from 'ringmq-client/jobs'
    const mails = new Task<{ to: string }>(new RingMQ({ brokers: 'a:1' }).jobs(), { topic: 'mails' })
    // @ts-expect-error: another value
    await mails.put({ too: 'anna' })`
  )
  const compiler = ['node', join(root, 'node_modules/typescript-native/bin/tsc')]
  const flags = '--noEmit --strict --module nodenext --target esnext typed.mts'.split(' ')
  t.strictSame(await project.run([...compiler, ...flags]), { code: 0, output: '' })
})

t.test('a program can also load ringmq, and mix the objects of both', async t => {
  symlinkSync(root, project.path('node_modules/ringmq'))
  project.write(
    'both.mjs',
    `import * as whole from 'ringmq'
    import * as wholeJobs from 'ringmq/jobs'
    import * as small from 'ringmq-client'
    import * as jobs from 'ringmq-client/jobs'
    console.log(Object.keys(whole).filter(name => !(name in small)).join())
    console.log(Object.keys(wholeJobs).join() === Object.keys(jobs).join())
    const broker = await whole.startBroker({ dataDir: 'memory', port: 0 })
    const client = new whole.RingMQ({ brokers: broker.address })
    const task = new jobs.Task(client.jobs(), { topic: 'double', handler: number => 2 * number })
    task.start()
    console.log((await task.waitFor(await task.put(21, { keep: '1h' }))).result)
    await client.close()
    console.log(await task.put(1).catch(error => error instanceof small.RingMQError))
    await broker.close()`
  )
  t.equal(await project.output(['node', 'both.mjs']), 'ConfigError,startBroker\ntrue\n42\ntrue\n')
})
