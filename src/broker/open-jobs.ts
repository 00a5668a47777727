/** Makes what serves clients of the job queue, on the thread that listens for them. */
import { hostname, machine, version as osVersion } from 'node:os'
import type { BrokerConfig } from '../base/config/config.ts'
import type { Logger } from '../base/logging/logger.ts'
import type { Metric, MetricRow } from '../base/metrics/metrics.ts'
import { JobsServer } from '../net/beanstalk/jobs-server.ts'
import type { Network } from '../net/kafka/kafka-server.ts'
import type { ThreadContext } from '../runtime/program.ts'
import { peersId, type ReactorInit } from './actor-specs.ts'
import { JobsLeader } from '../net/beanstalk/jobs-leader.ts'
import type { ReactorPorts } from './reactor-ports.ts'

/** For bodies that come or are on their way. */
const memoryBytes = 64 << 20

export interface OpenJobsOptions {
  readonly context: ThreadContext<ReactorInit>
  readonly config: BrokerConfig
  readonly ports: ReactorPorts
  readonly network: Network
  readonly metrics: MetricRow
  readonly logger: Logger
  /** Returns the sum of a metric over all threads. */
  readonly total: (metric: Metric, index?: number) => number
}

export function openJobs (
  {
    context: { init, thread, threads },
    config,
    ports: { clock, chance, sockets, descriptors },
    network,
    metrics,
    logger,
    total
  }: OpenJobsOptions
): JobsServer {
  const server = new JobsServer(
    {
      connectionsMax: config.maxConnections,
      descriptorShortage: descriptor => descriptors?.shortageAt(descriptor),
      jobBytesMax: config.jobsMaxBytes,
      memoryBytes,
      process: {
        id: init.incarnation.toString(16).padStart(16, '0'),
        host: { name: hostname(), os: osVersion(), platform: machine() }
      },
      uptimeSeconds: () => process.uptime(),
      wallMs: () => clock.wallMs(),
      total
    },
    { port: new JobsLeader(network, peersId(threads, thread), chance, logger), metrics, logger, sockets }
  )
  network.otherClients = server
  return server
}
