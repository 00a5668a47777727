/** Three broker processes whose archive is SeaweedFS, behind a proxy that fails or lies on demand. */
import type { IncomingMessage } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RingMQ } from '../../../src/client/index.ts'
import { type Fault, S3Proxy } from '../../backup/s3-proxy.ts'
import { startSeaweed } from '../../backup/seaweed.ts'
import { type Teardowns, temporaryFolder } from '../../broker/kit.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { until } from '../../support/until.ts'
import { connect } from './kit.ts'

export interface Outage {
  readonly fault: (request: IncomingMessage) => Fault | undefined
  /** The alert that must name the cause. */
  readonly rule: string
}

const isChunk = ({ url }: IncomingMessage): boolean => url!.includes('.log')

export const outages = {
  'is down': { fault: () => 'reset', rule: 'ArchiveUnavailable' },
  'denies access': { fault: () => 'denied', rule: 'ArchiveUnavailable' },
  'drops writes': { fault: ({ method }) => method === 'PUT' ? 'dropped' : undefined, rule: 'ArchiveUnverified' },
  'changes bytes': { fault: request => isChunk(request) ? 'response changed' : undefined, rule: 'ArchiveUnverified' },
  hangs: { fault: () => 'silence', rule: 'ArchiveUnavailable' }
} satisfies Record<string, Outage>

export async function startS3Cluster (t: Teardowns, flags: readonly string[]) {
  const seaweed = await startSeaweed()
  t.teardown(async () => await seaweed.close())
  const proxy = await S3Proxy.start(seaweed.port)
  t.teardown(() => proxy.close())
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder: await temporaryFolder(t),
    flags: [
      '--archive-store',
      seaweed.url,
      '--threads',
      '1',
      '--jobs-port',
      '0',
      '--raft-election-rtt',
      '40',
      ...flags
    ],
    each: () => ({ env: { ...seaweed.env, AWS_ENDPOINT_URL: proxy.endpoint } })
  })
  t.teardown(async () => await cluster.close())
  const dataDirs = cluster.nodes.map(({ dataDir }) => dataDir)
  return { seaweed, proxy, cluster, dataDirs, client: connect(t, cluster.addresses) }
}

/** Returns the names of the archive's alerts that fire. */
export async function firingRules (client: RingMQ): Promise<string[]> {
  const { firing } = await client.admin().listAlerts()
  return [...new Set(firing.map(({ rule }) => rule).filter(rule => rule.startsWith('Archive')))]
}

/** Waits until the rule fires, or, without one, until none of the archive's does. */
export async function untilAlert (client: RingMQ, rule?: string): Promise<void> {
  await until(async () => {
    await sleep(200)
    const rules = await firingRules(client)
    return rule === undefined ? rules.length === 0 : rules.includes(rule)
  }, `${rule ?? 'no alert'} fires`)
}
