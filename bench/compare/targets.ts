/** The servers of a comparison. */
import { rmSync } from 'node:fs'
import { initSecurity } from '../../src/cli/security/security-folder.ts'
import { freePort } from '../../test/support/ports.ts'
import { SecurityFolder } from '../../test/security/kit.ts'
import { delayed } from '../cluster/distant.ts'
import { startKafkaCluster } from '../cluster/kafka-cluster.ts'
import { type ClusterSubject, pidsOf, startRingmqCluster } from '../cluster/subject.ts'
import { startKafka } from '../../test/support/programs/kafka.ts'
import { startSecuredKafka } from '../../test/support/programs/secured-kafka.ts'
import { answersKafka, dataFolder, startRingmq, type Subject } from '../../test/support/programs/subjects.ts'
import type { Login } from '../../test/support/wire/login.ts'
import { kafkaShareSettings } from '../share/cpu.ts'
import { countingEnv } from './counts.ts'
import type { Group, Target } from './case.ts'

export interface Contestant {
  readonly name: string
  /** The checkout of RingMQ. Kafka has none. */
  readonly root?: string
  /** The executable of another Node.js than this one. */
  readonly node?: string
  readonly flags?: readonly string[]
  readonly topicSettings?: Readonly<Record<string, string>>
  /** The threads of each RingMQ broker; undefined leaves the broker's default. */
  readonly threads?: number | undefined
  /** The brokers of a cluster use TLS between them, and clients do not. */
  readonly hasTlsLinks?: boolean
}

/** Kafka must remove a turn's topic before the next turn begins, and must move no leaders on an overloaded machine. */
const settings = [
  'log.segment.delete.delay.ms=20',
  'log.initial.task.delay.ms=1000',
  'broker.session.timeout.ms=60000',
  'controller.quorum.fetch.timeout.ms=10000',
  ...kafkaShareSettings
]
/** RingMQ collects the garbage of its start at its first rest, which would discard code that the warm-up compiled. */
export const firstRestMs = 7000
const stopMsMax = 120_000
let targets = 0

export async function startTarget (contestant: Contestant, group: Group): Promise<Target> {
  const { root, node = process.execPath, flags = [], topicSettings, threads } = contestant
  const { kind, flush } = group
  const folder = dataFolder(`target-${targets++}`)
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  const single = ({ port, server }: Pick<Subject, 'port' | 'server'>): Target => ({
    addresses: [`127.0.0.1:${port}`],
    pids: [server.pid],
    port,
    root,
    topicSettings,
    stop: async () => await server.stop('SIGKILL').then(remove)
  })
  if (kind === 'cluster') {
    const security = (group.hasTls ?? contestant.hasTlsLinks) === true ? await securityIn(folder) : undefined
    const cluster = await startCluster(contestant, group, `${folder}/data`, security)
    const { addresses, tlsAddresses = addresses } = cluster
    const tls = group.hasTls && { addresses: tlsAddresses, propertiesFile: security!.paths.clientProperties }
    const port = Number(addresses[0]!.split(':')[1])
    return { addresses, pids: pidsOf(cluster), port, root, tls, stop: async () => await cluster.close().then(remove) }
  }
  if (root === undefined) {
    if (!group.hasTls) return single(await startKafka(folder, { answers: answersKafka, settings }))
    const security = await securityIn(folder)
    // An authorizer would also cost the cases without TLS.
    const member = { id: 1, port: await freePort(), controllerPort: await freePort() }
    const own = { member, settings: [...settings, 'authorizer.class.name='] }
    let kafka = await startSecuredKafka(folder, security, own)
    const pids = [kafka.server.pid]
    return {
      ...single({ ...kafka, port: kafka.plainPort }),
      pids,
      restart: async signal => {
        await kafka.server.stop(signal, stopMsMax)
        // A killed node would otherwise wait for its old session to expire.
        const brief = [...own.settings, 'broker.session.timeout.ms=3000', 'broker.heartbeat.interval.ms=500']
        kafka = await startSecuredKafka(folder, security, { member, settings: brief })
        pids[0] = kafka.server.pid
      },
      secured: async () => ({ ...withLogin(single(kafka), security), stop: async () => {} }),
      stop: async () => await single(kafka).stop()
    }
  }
  const options = { flush, root, node: [node], dataDir: `${folder}/data`, ...threads === undefined ? {} : { threads } }
  const common = [...flags, '--bind-addr', '127.0.0.1', '--log-internal-flush', flush]
  if (kind === 'plain') {
    const jobsPort = await freePort()
    const plain = { ...options, flags: [...common, '--jobs-port', `${jobsPort}`] }
    let broker = await startRingmq(plain)
    const pids = [broker.server.pid]
    return {
      ...single(broker),
      pids,
      jobsPort,
      restart: async signal => {
        await broker.server.stop(signal, stopMsMax)
        broker = await startRingmq({ ...plain, port: broker.port, keepData: true })
        pids[0] = broker.server.pid
      },
      secured: async () => await startTarget(contestant, { ...group, kind: 'tls' }),
      stop: async () => await single(broker).stop()
    }
  }
  const security = await securityIn(folder)
  const secured = [...common, '--security', 'on', '--security-dir', security.paths.brokerDir, '--jobs-port', '0']
  return withLogin(single(await startRingmq({ ...options, flags: secured, login: loginOf(security) })), security)
}

const loginOf = ({ ca, adminPassword }: SecurityFolder): Login => ({ ca, user: 'admin', password: adminPassword })

function withLogin (target: Target, security: SecurityFolder): Target {
  const tls = { addresses: target.addresses, propertiesFile: security.paths.clientProperties }
  return { ...target, login: loginOf(security), tls }
}

async function securityIn (folder: string): Promise<SecurityFolder> {
  await initSecurity(`${folder}/security`, ['127.0.0.1'])
  return new SecurityFolder(`${folder}/security`)
}

async function startCluster (
  { root, node, threads, flags = [] }: Contestant,
  { flush, roundTripMs }: Group,
  folder: string,
  security: SecurityFolder | undefined
): Promise<ClusterSubject> {
  if (root === undefined) return await startKafkaCluster('plain', { folder, settings, security })
  // This mode encrypts the links, and serves clients with and without TLS.
  const secured = ['--security', 'migrate', '--security-super-users', 'User:ANONYMOUS', '--security-dir']
  return await startRingmqCluster({
    flush,
    network: 'plain',
    root,
    node,
    threads,
    folder,
    skipsRestart: true,
    env: countingEnv(),
    flags: [...flags, '--jobs-port', '0', ...security === undefined ? [] : [...secured, security.paths.brokerDir]],
    shape: roundTripMs === undefined ? undefined : async network => await delayed(network, roundTripMs)
  })
}
