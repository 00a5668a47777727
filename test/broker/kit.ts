/** A broker in this process and clients of it, ended with the test. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Broker, type BrokerOptions, startBroker } from '../../src/index.ts'
import { LogLossMarkers } from '../../src/replication/replica/log-loss-markers.ts'
import { RealDisk } from '../../src/storage/disk/real-disk.ts'
import { RawClient } from '../support/raw-client.ts'

/** A test, or a script that cleans up as one does. */
export interface Teardowns {
  teardown(end: () => unknown): void
}

/** A test that asks for several threads wants its partitions on all of them, unless it sets `threadPlacement`. */
export const placementFor = ({ threads }: BrokerOptions): BrokerOptions =>
  Number(threads) > 1 ? { threadPlacement: 'spread' } : {}

/** A broker in this process that ends with the test. */
export async function openBroker (t: Test, options: BrokerOptions = {}): Promise<Broker> {
  const broker = await startBroker({
    dataDir: 'memory',
    port: 0,
    loggingLevel: 'fatal',
    ...placementFor(options),
    ...options
  })
  t.teardown(async () => await broker.close())
  return broker
}

export async function openClient (t: Test, broker: Broker): Promise<RawClient> {
  const client = await RawClient.connect(broker.address)
  t.teardown(() => client.close())
  return client
}

export const metricsText = async ({ address }: Pick<Broker, 'address'>): Promise<string> =>
  await (await fetch(`http://${address}/metrics`)).text()

/** Does what `ringmq log give-up` does with a partition's folder. */
export async function giveUpLog (folder: string): Promise<void> {
  await new LogLossMarkers(new RealDisk(), folder, () => {}).writeVerdict('givenUp')
}

/** A folder of the test's own. Ask for it before a broker that uses it, so that it goes after it. */
export async function temporaryFolder (t: Teardowns): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'ringmq-broker-'))
  t.teardown(async () => await rm(directory, { recursive: true, force: true }))
  return directory
}
