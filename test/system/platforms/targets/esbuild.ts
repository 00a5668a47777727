import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../docs/pages.ts'
import { deployBundle, esbuild } from '../manual.ts'
import { Project } from '../project.ts'
import type { Target } from '../target.ts'
import { checkSteps, stepNames } from '../workload.ts'

const nativeSteps = ['lz4', 'snappy']

const programs = {
  run: `
import { RingMQ } from 'ringmq/client'
import * as jobs from 'ringmq/jobs'
import { runSteps } from './steps.mjs'
runSteps(RingMQ, jobs, { brokers: process.env.RINGMQ_BROKER }, { steps: process.argv.slice(2) }).then(console.log)`,
  broker: `
import { startBroker } from 'ringmq'
startBroker({ dataDir: 'memory', port: 0 }).then(broker => broker.close()).catch(error => console.log(error.message))`,
  spans: `
import { INVALID_SPAN_CONTEXT, trace } from '@opentelemetry/api'
import { JobQueue } from 'ringmq/jobs'
const startSpan = name => console.log(name) ?? trace.wrapSpanContext(INVALID_SPAN_CONTEXT)
trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) })
new JobQueue().start().then(queue => queue.put('mails', 'hello'))`
}

export const target: Target = {
  about: 'bundles that run without node_modules',
  isLight: true,
  async run (t) {
    const project = await Project.install()
    const env = { RINGMQ_BROKER: (await project.startBroker(t)).address }
    const tracing = 'node_modules/@opentelemetry/api'
    cpSync(join(root, tracing), project.path(tracing), { recursive: true, force: false })

    const deployed = await deployBundle(project)
    t.equal(await deployed.output(['node', 'order.mjs'], env), 'sent\n')

    async function bundle (name: keyof typeof programs, format: 'cjs' | 'esm', ...flags: string[]): Promise<string[]> {
      const file = deployed.path(`${name}.${format === 'cjs' ? 'cjs' : 'mjs'}`)
      project.write(`${name}.js`, programs[name])
      await project.output([
        esbuild,
        `${name}.js`,
        '--bundle',
        '--platform=node',
        `--format=${format}`,
        `--outfile=${file}`,
        ...flags
      ])
      return ['node', file]
    }
    const run = await bundle('run', 'cjs', '--minify')
    const plainSteps = stepNames.filter(name => !nativeSteps.includes(name))
    checkSteps(t, await deployed.output([...run, ...plainSteps], env), plainSteps)
    for (const format of ['cjs', 'esm'] as const) {
      t.match(await deployed.output(await bundle('broker', format)), /^a broker cannot start from a bundle: .*\n$/)
      t.equal(await deployed.output(await bundle('spans', format)), 'send mails\n')
    }

    symlinkSync(project.path('node_modules'), deployed.path('node_modules'))
    checkSteps(t, await deployed.output([...run, ...nativeSteps], env), nativeSteps)
    t.equal(await deployed.output(await bundle('broker', 'esm', '--external:ringmq')), '')
  }
}
