/** On Bun and Deno, the libraries and the client commands work, and the broker says that it needs Node.js. */
import { existsSync } from 'node:fs'
import type { Test } from 'tap'
import { cli, type Command, Project } from './project.ts'
import { asAdmin, startSecured } from './secured.ts'
import { testWorkload } from './workload.ts'

export async function testOtherRuntime (t: Test, name: string, runtime: Command): Promise<void> {
  const project = await Project.install()
  const { client } = await startSecured(t, project, ['node', cli], 1)
  await testWorkload(t, project, runtime, { client })
  await project.output([...runtime, cli, 'produce', 'orders', 'lamp'], asAdmin)
  t.match(await project.output([...runtime, cli, 'consume', 'orders'], asAdmin), /^lamp\n/m, 'client commands work')

  const sentence = new RegExp(`^(ringmq: )?RingMQ's broker needs Node\\.js, because .* ${name} lacks.*\n$`)
  project.write(
    'embed.mjs',
    `import { startBroker } from 'ringmq'
    await startBroker({ dataDir: 'data', port: 0 }).then(broker => broker.close(), error => console.log(error.message))`
  )
  t.match(await project.output([...runtime, 'embed.mjs']), sentence)
  const command = [...runtime, cli, 'broker', '--bind-port', '0', '--jobs-port', '0']
  t.match(await project.run(command), { code: 1, output: sentence })
  t.notOk(existsSync(project.path('data')), 'nothing is written')
}
