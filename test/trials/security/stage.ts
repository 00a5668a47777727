/** The shared parts of the security trials: brokers as processes, their metrics, and the command line of an operator. */
import type { Test } from 'tap'
import { cpuOfProcess } from '../../support/process-stats.ts'
import type { ClusterStatus } from '../../../src/net/gateway/cluster-status.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { type Output, runHere } from '../../cli/in-process.ts'
import { ringmq } from '../../cli/kit.ts'
import { Cluster, type ClusterOptions } from '../../support/cluster.ts'
import { sleep } from '../../support/cluster-client.ts'
import { openNetwork } from '../../support/network.ts'
import type { SecurityFolder } from '../../security/kit.ts'

/** Only a wait that hangs takes this long. */
export const waitMsMax = 180_000

export type Command = (...args: string[]) => Promise<Output>

/** Runs each command in a process of its own, or in this one, which costs a short round far less. */
export function commandLine (t: Test, isShort: boolean): Command {
  return async (...args) => {
    if (isShort) return await runHere(t, args)
    const { code, stdout, stderr } = await ringmq(args)
    return { code: code ?? -1, stdout: stdout.toString(), stderr }
  }
}

/** Returns a function that gives a command's output, and throws if the command fails. */
export const succeeding = (command: Command) => async (...args: string[]): Promise<string> => {
  const { code, stdout, stderr } = await command(...args)
  if (code !== 0) throw new Error(`ringmq ${args.join(' ')} ended with ${code}: ${stdout}${stderr}`)
  return stdout
}

/** Returns brokers on loopback that have not started yet, and end with the test. */
export async function prepareCluster (
  t: Test,
  brokers: number,
  options: Pick<ClusterOptions, 'flags' | 'each'>
): Promise<Cluster> {
  const network = await openNetwork('plain', brokers)
  const cluster = await Cluster.prepare({ ...options, network, folder: await temporaryFolder(t) })
  t.teardown(async () => await cluster.close())
  return cluster
}

export async function startAll (cluster: Cluster): Promise<void> {
  await Promise.all(cluster.nodes.map(async ({ index }) => await cluster.start(index)))
}

/** A short round saves the work of second threads and of syncs. */
export const sizeFlags = (isShort: boolean): string[] =>
  isShort ? ['--threads', '1', '--log-flush', 'os'] : ['--threads', '2']

export const securityFlags = ({ paths }: SecurityFolder): string[] => [
  '--security',
  'on',
  '--security-dir',
  paths.brokerDir
]

/** Waits until secured brokers are healthy. */
export async function untilSecured (cluster: Cluster, folder: SecurityFolder): Promise<void> {
  await untilHealthy(cluster, async address => await folder.getJson({ address }, '/cluster/status'))
}

/** Waits until every broker reports that all are live, and that every replica is in sync. */
export async function untilHealthy (
  cluster: Cluster,
  statusOf: (address: string) => Promise<unknown>,
  levelMin = 0
): Promise<void> {
  await cluster.eventually('all replicas are in sync', waitMsMax, async () => {
    // Each request costs a handshake.
    await sleep(250)
    for (const address of cluster.addresses) {
      const { controller, featureLevel, brokers, leaderless, underReplicated } = await statusOf(
        address
      ) as ClusterStatus
      const live = brokers.filter(({ state }) => state === 'live').length
      if (controller === null || live < cluster.nodes.length || leaderless + underReplicated > 0) return false
      if (featureLevel < levelMin) return false
    }
    return true
  }).catch((error: unknown) => {
    throw cluster.withLogs(error)
  })
}

/**
 * Adds up a metric on a metrics page.
 * @param name  without the prefix; with labels in braces it selects one series
 * @throws for a name that the page lacks, so that a renamed metric cannot pass as zero
 */
export function metricIn (page: string, name: string): number {
  const lines = page.split('\n').filter(line =>
    line.startsWith(`ringmq_${name} `) || line.startsWith(`ringmq_${name}{`)
  )
  if (!page.includes(`# TYPE ringmq_${name.split('{')[0]} `)) throw new Error(`there is no metric ringmq_${name}`)
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' '))), 0)
}

/** Returns the CPU time of this process and of the brokers that run. */
export function cpuSeconds (cluster: Cluster): number {
  const pids = [process.pid, ...cluster.running.map(node => node.process!.pid)]
  return pids.map(cpuOfProcess).reduce((sum, { user, system }) => sum + user + system, 0)
}
