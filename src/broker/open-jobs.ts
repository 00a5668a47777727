/** Creates the beanstalkd server, on the thread that listens for its clients. */
import { hostname, machine, version as osVersion } from 'node:os'
import type { Logger } from '../base/logging/logger.ts'
import type { Metric, MetricRow } from '../base/metrics/metrics.ts'
import { JobsServer } from '../net/beanstalk/jobs-server.ts'
import type { Gateway } from '../net/gateway/gateway.ts'
import type { ReactorInit } from './actor-specs.ts'
import { JobsLeader } from '../net/beanstalk/jobs-leader.ts'
import type { ReactorPorts } from './reactor-ports.ts'

/** The memory for job bodies that are being received or are in flight to the leader. */
const memoryBytes = 64 << 20

export interface OpenJobsOptions {
  readonly init: ReactorInit
  readonly ports: ReactorPorts
  readonly gateway: Gateway
  readonly metrics: MetricRow
  readonly logger: Logger
  /** Returns the sum of a metric over all threads. */
  readonly total: (metric: Metric, index?: number) => number
}

export function openJobs (
  {
    init,
    ports: { clock, random, sockets, descriptors },
    gateway,
    metrics,
    logger,
    total
  }: OpenJobsOptions
): JobsServer {
  const { logins, rights, audit, quotas } = gateway
  const security = init.config.securityMode === 'off' ? undefined : { logins: logins!, rights: rights!, audit, quotas }
  const server = new JobsServer(
    {
      connectionsMax: init.config.maxConnections,
      descriptorShortage: descriptor => descriptors?.shortageAt(descriptor),
      jobBytesMax: init.config.jobsMaxBytes,
      memoryBytes,
      process: {
        id: init.incarnation.toString(16).padStart(16, '0'),
        host: { name: hostname(), os: osVersion(), platform: machine() }
      },
      uptimeSeconds: () => process.uptime(),
      wallMs: () => clock.wallMs(),
      total
    },
    { port: new JobsLeader(gateway, random, logger), metrics, logger, sockets, security }
  )
  gateway.security?.onChange(({ acls }) => {
    if (acls) server.checkRights()
  })
  gateway.attach(server)
  return server
}
