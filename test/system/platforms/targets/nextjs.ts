import { renameSync } from 'node:fs'
import { freePort } from '../../../support/ports.ts'
import { installFramework, saveGuideFiles } from '../manual.ts'
import { packageFile, Project } from '../project.ts'
import type { Target } from '../target.ts'
import { checkSteps } from '../workload.ts'

// It imports the main entry point, so the build must cope with the broker's code too.
const stepsRoute = `
import { RingMQ } from 'ringmq'
import * as jobs from 'ringmq/jobs'
import { runSteps } from '../../steps.mjs'
export const POST = async () => new Response(await runSteps(RingMQ, jobs, { brokers: process.env.RINGMQ_BROKER }))
`

export const target: Target = {
  about: 'a standalone build of Next.js, moved away from its project',
  isLight: false,
  async run (t) {
    const project = new Project()
    await installFramework(project, await packageFile(), 'next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1')
    saveGuideFiles(project, 'docs/guides/nextjs.md')
    project.write('app/steps/route.js', stepsRoute)
    t.comment(await project.output(['node', 'node_modules/next/dist/bin/next', 'build']))
    const deployed = new Project()
    renameSync(project.path('.next/standalone'), deployed.path('standalone'))
    // The build remembers the path of its project, where it must find nothing.
    const elsewhere = new Project()
    renameSync(project.path('node_modules'), elsewhere.path('node_modules'))

    const { address } = await elsewhere.startBroker(t)
    const env = { RINGMQ_BROKER: address, HOSTNAME: '127.0.0.1', PORT: String(await freePort()) }
    const server = deployed.start(t, ['node', 'standalone/server.js'], env)
    await server.until(/Ready/)
    const post = async (path: string, body = ''): Promise<string> =>
      await (await fetch(`http://127.0.0.1:${env.PORT}${path}`, { method: 'POST', body })).text()
    t.match(await post('/mails', '{ "to": "anna" }'), /^\{"id":\d+\}$/, "a route uses the other copy's queue")
    await server.until(/mail to anna/)
    checkSteps(t, await post('/steps'))
  }
}
