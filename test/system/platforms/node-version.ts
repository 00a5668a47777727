/** What must work on every version of Node.js that the package allows. All processes run on that version. */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { type BrokerProcess, cli, Project } from './project.ts'
import { asAdmin, startSecured } from './secured.ts'
import type { Target } from './target.ts'
import { installNode } from './tools.ts'
import { testWorkload } from './workload.ts'

/** Runs a secured cluster, and restores its backup. @returns the restored broker, which needs no login */
export async function testCluster (t: Test, project: Project, node: string): Promise<BrokerProcess> {
  const ringmq = [node, cli]
  const run = async (line: string): Promise<string> => await project.output([...ringmq, ...line.split(' ')], asAdmin)
  const { brokers, client } = await startSecured(t, project, ringmq, 3)
  // The first write also waits until the new cluster has settled.
  await run('topic create kept --timeout 2m')
  await run('produce kept lamp --timeout 2m')
  await testWorkload(t, project, [node], { client })

  const login = { ...client.tls, auth: `admin:${client.sasl.password}`, agent: false }
  const [response] = await once(get(`https://${client.brokers[1]}/api/v1/topics`, login), 'response')
  t.match(await text(response as IncomingMessage), '"kept"', "the console's API responds")
  await run('backup create --store backups')

  await brokers[0]!.end('SIGKILL')
  await run('produce kept chair --timeout 2m')
  t.match(await run('consume kept --timeout 2m'), /^lamp\nchair\n/m, 'two brokers go on without the third')
  t.same(await Promise.all(brokers.slice(1).map(async broker => await broker.end('SIGTERM'))), [0, 0])
  t.notMatch(brokers.map(broker => broker.stderr()).join(''), /Warning:|TypeError|ReferenceError/)

  const [{ id }] = JSON.parse(await run('backup list --store backups --json')) as [{ id: string }]
  const flags = ['--restore-from', 'backups', '--restore-backup', id, '--lower-security']
  const restored = await project.startBroker(t, { ringmq, flags })
  t.match(await project.output([...ringmq, 'consume', 'kept', '--broker', restored.address]), /^lamp\n/m, 'restored')
  return restored
}

export const nodeTarget = (about: string, versions: readonly string[]): Target => ({
  about,
  isLight: false,
  async run (t) {
    for (const version of versions) {
      const [project, node] = await Promise.all([Project.install(), installNode(version)])
      await t.test(version, { timeout: 0 }, async t => {
        await testCluster(t, project, node)
        await testWorkload(t, project, [node], { broker: { dataDir: 'embedded', threads: 2 } })
        const bench = 'bench scaling --threads 2 --duration 1s --warm-up 1s'.split(' ')
        t.match(await project.output([node, cli, ...bench]), `Node.js ${version}`, 'the benchmark runs')
      })
    }
  }
})
