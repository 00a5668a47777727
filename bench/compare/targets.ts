/** The servers of a comparison. */
import { rmSync } from 'node:fs'
import { initSecurity } from '../../src/cli/security/security-folder.ts'
import { freePort } from '../../test/ports.ts'
import { SecurityFolder } from '../../test/security/kit.ts'
import { pidsOf, startRingmqCluster } from '../cluster/subject.ts'
import { startKafka } from '../peers/kafka.ts'
import { answersKafka, dataFolder, startRingmq, type Subject } from '../subjects.ts'
import type { Group, Target } from './row.ts'

export interface Contestant {
  readonly name: string
  /** The checkout of RingMQ. Kafka has none. */
  readonly root?: string
  readonly flags?: readonly string[]
  readonly topicSettings?: Readonly<Record<string, string>>
}

/** @param threads  of each RingMQ broker; undefined leaves the broker's default */
export async function startTarget (
  { name, root, flags = [], topicSettings }: Contestant,
  { kind, flush }: Group,
  threads: number | undefined
): Promise<Target> {
  const folder = dataFolder(name)
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  const single = ({ port, server }: Pick<Subject, 'port' | 'server'>): Target => ({
    addresses: [`127.0.0.1:${port}`],
    pids: [server.pid],
    port,
    topicSettings,
    stop: async () => await server.stop('SIGKILL').then(remove)
  })
  if (root === undefined) {
    // Kafka must remove a turn's topic before the next turn begins.
    const settings = ['log.segment.delete.delay.ms=20', 'log.initial.task.delay.ms=1000']
    return single(await startKafka(folder, { answers: answersKafka, settings }))
  }
  if (kind === 'cluster') {
    const cluster = await startRingmqCluster({ flush, network: 'plain', root, threads, folder })
    const { addresses } = cluster
    const port = Number(addresses[0]!.split(':')[1])
    return { addresses, pids: pidsOf(cluster), port, stop: async () => await cluster.close().then(remove) }
  }
  const options = { flush, root, dataDir: `${folder}/data`, ...threads === undefined ? {} : { threads } }
  const common = [...flags, '--bind-addr', '127.0.0.1', '--log-internal-flush', flush]
  if (kind === 'plain') {
    const jobsPort = await freePort()
    return { ...single(await startRingmq({ ...options, flags: [...common, '--jobs-port', `${jobsPort}`] })), jobsPort }
  }
  await initSecurity(`${folder}/security`, ['127.0.0.1'])
  const { ca, adminPassword, paths } = new SecurityFolder(`${folder}/security`)
  const login = { ca, user: 'admin', password: adminPassword }
  const secured = [...common, '--security', 'on', '--security-dir', paths.brokerDir, '--jobs-port', '0']
  return { ...single(await startRingmq({ ...options, flags: secured, login })), login }
}
