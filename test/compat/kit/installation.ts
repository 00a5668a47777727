/** Brokers on one set of data folders, which can run another version or at another date after each start. */
import type { Test } from 'tap'
import * as client from '../../../src/index.ts'
import * as library from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { Cluster } from '../../support/cluster.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { openNetwork } from '../../support/network.ts'
import type { SecurityFolder } from '../../security/kit.ts'
import { openRelease } from '../0.7.0/release.ts'
import { logIn } from '../../security/raw-login.ts'

const brokerFlags = ['--threads', '1', '--log-segment-bytes', '1024', '--log-index-interval-bytes', '256']

/** The entry points of one version. */
export interface Package { readonly client: typeof client, readonly library: typeof library }

export interface Clients extends AsyncDisposable {
  readonly options: client.RingMQOptions & { readonly brokers: readonly string[] }
  readonly sdk: client.RingMQ
  /** For what an SDK cannot take over from another process: memberships, sequences and open transactions. */
  readonly raw: ClusterClient
  readonly jobs: library.JobStorage
}

export interface Run {
  readonly env?: Readonly<Record<string, string>>
  /** The checkouts of the brokers that are not today's, by index. */
  readonly roots?: readonly string[] | undefined
}

export interface Installation {
  readonly cluster: Cluster
  /** Contains the data folders of all brokers. */
  readonly folder: string
  start(run: Run): Promise<void>
  /** Stops the brokers that run, and asserts that they stop cleanly. */
  stop(): Promise<void>
  /** Opens the clients of a version, by default today's. With security on, they log in as the administrator. */
  connect(version?: Package): Promise<Clients>
}

/** The option that gives a delayed message its name. Each release before 0.7.0 knows it as `ownId`. */
export const keyOption = (sdk: client.RingMQ, key: string): client.DelayOptions =>
  ({ ['queryNamed' in sdk.delayedProducer() ? 'delayName' : 'ownId']: key })

export const importPackage = async (root: string): Promise<Package> =>
  ({ client: await import(`${root}/src/index.ts`), library: await import(`${root}/src/jobs/index.ts`) })

/** Imports 0.7.0, the last version that works with the brokers, and shares the databases, of all earlier ones. */
export const importBridge = async (): Promise<Package> => await importPackage(openRelease().root)

/** Returns brokers with empty folders, which have not started yet and end with the test. */
export async function install (t: Test, brokers: number, security?: SecurityFolder): Promise<Installation> {
  const folder = await temporaryFolder(t)
  const connect = security && (async (address: string) => await connectAsAdmin(address, security))
  let current: Run = {}
  const cluster = await Cluster.prepare({
    network: await openNetwork('plain', brokers),
    folder,
    connect,
    flags: [...brokerFlags, ...security ? ['--security', 'on', '--security-dir', security.paths.brokerDir] : []],
    each: index => ({ env: current.env ?? {}, ...current.roots?.[index] ? { root: current.roots[index] } : {} })
  })
  t.teardown(async () => await cluster.close())
  return {
    cluster,
    folder,
    async start (run) {
      current = run
      await cluster.repair()
      await cluster.isWhole()
    },
    async stop () {
      const stops = await Promise.all(cluster.running.map(async ({ index }) => await cluster.stop(index)))
      for (const { exit } of stops) t.equal(exit.code, 0, 'the broker stops cleanly')
    },
    async connect (version = { client, library }) {
      const options = { brokers: cluster.addresses, timeout: 120_000, ...security?.login() }
      const raw = new ClusterClient({ addresses: cluster.addresses, answerMs: 60_000, connect })
      const [sdk, jobs] = [new version.client.RingMQ(options), new version.library.BrokerStorage(options)]
      await jobs.open()
      const close = async (): Promise<void> => { await Promise.all([sdk.close(), raw.close(), jobs.close()]) }
      return { options, sdk, raw, jobs, [Symbol.asyncDispose]: close }
    }
  }
}

async function connectAsAdmin (address: string, { ca, adminPassword }: SecurityFolder): Promise<RawClient> {
  const connection = await RawClient.connectTls(address, { ca })
  const { errorCode, errorMessage } = await logIn(connection, 'SCRAM-SHA-256', 'admin', adminPassword)
  if (errorCode === 0) return connection
  connection.close()
  throw new Error(`${address} rejected the login: ${errorMessage}`)
}
