/** Three brokers serve their clients while strangers hold connections to all ports, and keep starting handshakes. */
import { once } from 'node:events'
import { availableParallelism, loadavg } from 'node:os'
import { Worker } from 'node:worker_threads'
import type { Test } from 'tap'
import { sleep } from '../../support/cluster-client.ts'
import { securityFolder } from '../../security/kit.ts'
import { connectAs } from '../../security/raw-users.ts'
import { latenciesAsText, Shop } from './shop.ts'
import { metricIn, prepareCluster, securityFlags, sizeFlags, startAll, untilSecured } from './stage.ts'
import type { StrangerCounts, StrangerOptions } from './strangers.ts'

export interface FloodOptions {
  readonly isShort: boolean
  readonly connections: number
  readonly seconds: number
}

export async function flood (t: Test, { isShort, connections, seconds }: FloodOptions): Promise<void> {
  const folder = await securityFolder(t)
  const cluster = await prepareCluster(t, isShort ? 1 : 3, {
    flags: [...securityFlags(folder), ...sizeFlags(isShort)],
    // A single broker opens its port for links only if it has a list of brokers.
    each: () => isShort ? { knows: [0] } : {}
  })
  const brokers = cluster.addresses
  const admin = { brokers, ...folder.login() }
  const readMetrics = async (): Promise<(name: string) => number> => {
    const pages = await Promise.all(cluster.nodes.map(async node => await folder.getText(node, '/metrics')))
    return name => metricIn(pages.join('\n'), name)
  }
  await startAll(cluster)
  await untilSecured(cluster, folder)
  await Shop.createTopic(admin, brokers.length)
  const shop = new Shop(t, isShort ? 400 : 10)
  await shop.deploy(() => admin)
  await shop.goesOn()
  await untilSecured(cluster, folder)

  /** Lets the load run, with a new login every half second. Returns the number of elections since the start. */
  const watch = async (phase: string, seconds: number): Promise<number> => {
    const before = await readMetrics()
    const { latenciesMs } = shop.messages
    const first = latenciesMs.length
    const loginsMs: number[] = []
    for (const end = performance.now() + seconds * 1000; performance.now() < end; await sleep(500)) {
      const startMs = performance.now()
      const client = await connectAs('admin', brokers[loginsMs.length % brokers.length]!, folder)
      client.close()
      loginsMs.push(performance.now() - startMs)
    }
    const after = await readMetrics()
    const grown = (name: string): number => after(name) - before(name)
    t.comment(`${phase}: ${latenciesMs.length - first} messages, ${latenciesAsText(latenciesMs.slice(first))}`)
    t.comment(`${phase}: ${loginsMs.length} new logins, ${latenciesAsText(loginsMs)}`)
    const memory = cluster.memory.map(sample => Math.round(sample!.bytes / 2 ** 20)).join(', ')
    t.comment(`${phase}: ${grown('elections_total')} elections; the brokers have ${memory} MiB`)
    t.comment(`${phase}: load average ${loadavg()[0]!.toFixed(1)} on ${availableParallelism()} cores`)
    t.equal(after('actor_restarts_total') + after('thread_restarts_total'), 0, `${phase}: nothing has crashed`)
    await shop.goesOn()
    return (await readMetrics())('elections_total')
  }
  // The quiet phase shows what this machine does without strangers.
  const elections = isShort ? 0 : await watch('before the flood', seconds / 3)

  const linkPorts = cluster.nodes.map(({ place }) => Number(place.raftAddress.split(':')[1]))
  const clientPorts = cluster.nodes.map(({ place }) => place.clientPort)
  const workerData: StrangerOptions = { connections, clientPorts, linkPorts, ca: folder.ca }
  // On this thread, the strangers would delay the clients whatever the brokers did.
  const strangers = new Worker(new URL('strangers.ts', import.meta.url), { workerData, execArgv: [] })
  t.teardown(async () => await strangers.terminate())
  await once(strangers, 'message')
  const electionsAfter = await watch('during the flood', seconds)
  strangers.postMessage('report')
  const [counts] = await once(strangers, 'message') as [StrangerCounts]
  await strangers.terminate()
  t.comment(`strangers: ${JSON.stringify(counts)}`)
  t.ok(counts.handshakes > 0 && counts.hellos > 0, "the brokers have worked on the strangers' handshakes")
  // A slow machine starts elections by itself, and a short round must pass on any machine.
  if (!isShort) t.equal(electionsAfter - elections, 0, 'no election has started')
  await shop.check(t, admin)
}
