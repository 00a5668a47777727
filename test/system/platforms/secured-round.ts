/** Tries every way into secured brokers, which is where they depend on the private interfaces of Node.js. */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import type { Test } from 'tap'
import { type BrokerProcess, cli, Project } from './project.ts'
import { type Secured, startSecured } from './secured.ts'
import { stepNames, testWorkload } from './workload.ts'

export interface Round {
  /** The executable on which all processes run. */
  readonly node: string
  readonly brokerCount: number
  /** Whether every private interface is turned off. */
  readonly isPublic: boolean
  /** The steps of the workload; all by default. */
  readonly steps?: readonly string[]
}

export async function testSecuredRound (
  t: Test,
  { node, brokerCount, isPublic, steps = stepNames }: Round
): Promise<void> {
  const start = async (mode: string, count: number): Promise<Secured & { project: Project }> => {
    const project = await Project.install()
    const flags = ['--security', mode, ...isPublic ? ['--private-interfaces-off', 'all'] : []]
    return { project, ...await startSecured(t, project, [node, cli], count, flags) }
  }
  const [{ project, brokers, client }, strict] = await Promise.all([start('migrate', brokerCount), start('on', 1)])
  const all = [...brokers, ...strict.brokers]

  t.same(await Promise.all(all.map(probe)), all.map(() => [200, 200]), 'the probes get a response in plaintext')
  await Promise.all([
    testWorkload(t, project, [node], { client: { brokers: client.brokers }, steps }),
    testWorkload(t, project, [node], { client, steps })
  ])
  for (const address of client.brokers) {
    t.match(await getSecurely(client, `https://${address}/api/v1/topics`), '"orders-', "the console's API responds")
  }
  t.match(await getSecurely(client, `https://${client.brokers[0]}/ui`), /<script/, "the console's page is served")

  const state = isPublic ? 'turned off' : 'in use'
  for (const broker of all) {
    t.match(broker.stderr(), `"socket-handles":"${state}","tls-sockets":"${state}"`)
    t.notMatch(broker.stderr(), /private interface \S+ has failed|a frame of \d+ bytes|TypeError|ReferenceError/)
  }
  t.same(await Promise.all(all.map(async broker => await broker.end('SIGTERM'))), all.map(() => 0))
}

/** Returns the status of both probes, as soon as the broker is ready. */
async function probe ({ address }: BrokerProcess): Promise<number[]> {
  const signal = AbortSignal.timeout(120_000)
  const statusOf = async (path: string): Promise<number> => (await fetch(`http://${address}${path}`, { signal })).status
  while (await statusOf('/ready') === 503 || await statusOf('/health') === 503) await setTimeout(100)
  return [await statusOf('/ready'), await statusOf('/health')]
}

async function getSecurely ({ tls, sasl }: Secured['client'], url: string): Promise<string> {
  const [response] = await once(get(url, { ...tls, auth: `admin:${sasl.password}`, agent: false }), 'response')
  return await text(response as IncomingMessage)
}
