import { readFileSync } from 'node:fs'
import { brokerV8Flags } from '../../../../src/cli/v8-flags.ts'
import { cli, Project } from '../project.ts'
import type { Target } from '../target.ts'
import { debianTools } from '../tools.ts'
import { testWorkload } from '../workload.ts'

export const target: Target = {
  about: "the command, started through BusyBox's env as on Alpine",
  isLight: false,
  async run (t) {
    const [project] = await Promise.all([Project.install(), debianTools('busybox')])
    // Linux passes the rest of the first line to the interpreter as one argument.
    const argument = /^#!\/usr\/bin\/env (.*)/.exec(readFileSync(project.path(cli), 'utf8'))![1]!
    const ringmq = ['busybox', 'env', argument, 'node_modules/.bin/ringmq']
    const broker = await project.startBroker(t, { ringmq, flags: ['--threads', '2'] })
    t.match(readFileSync(`/proc/${broker.child.pid}/cmdline`, 'utf8'), brokerV8Flags.join('\0'), 'it has its V8 flags')
    await testWorkload(t, project, ['node'], { client: { brokers: broker.address } })
    t.match(await project.output([...ringmq, 'topic', 'list', '--broker', broker.address]), 'orders-')
    t.equal(await broker.end('SIGTERM'), 0)
  }
}
