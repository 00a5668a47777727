import { hostname, machine, version as osVersion } from 'node:os'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { Metric, ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { RandomSource } from '../../base/prng.ts'
import type { Descriptors } from '../../storage/disk/descriptors.ts'
import type { Admit } from '../../net/beanstalk/admission.ts'
import { JobsServer } from '../../net/beanstalk/jobs-server.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { networkId, type ReactorInit } from '../actor-specs.ts'
import { JobsLeader } from '../../net/beanstalk/jobs-leader.ts'
import type { ClientSockets } from '../../net/client-socket.ts'

/**
 * Each thread's memory limit for job bodies that are being received or sent to the leader, allocated on demand. It is
 * lower only where memory is scarce, because the clients that need it may all be on one thread.
 */
const memoryBytes = 64 << 20

export interface OpenJobsOptions {
  readonly init: ReactorInit
  readonly io: {
    readonly clock: Clock
    readonly random: RandomSource
    readonly sockets: ClientSockets
    readonly descriptors?: Descriptors
  }
  readonly gateway: Gateway
  /** Identifies a new job client, so that its rights can be checked. Undefined if security is off. */
  readonly admit: Admit | undefined
  readonly metrics: ThreadCounters
  readonly logger: Logger
  /** Returns the sum of a metric over all threads. */
  readonly total: (metric: Metric, index?: number) => number
}

export function openJobs (
  {
    init,
    io: { clock, random, sockets, descriptors },
    gateway,
    admit,
    metrics,
    logger,
    total
  }: OpenJobsOptions
): JobsServer {
  const { threads } = init
  const others = Array.from({ length: threads }, (_, thread) => networkId(thread)).filter(id => id !== gateway.self)
  const leader = new JobsLeader(gateway, random, logger, others)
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
    {
      io: leader,
      metrics,
      logger,
      sockets,
      admit,
      memory: gateway.memory,
      responses: gateway.responses,
      traffic: gateway.traffic
    }
  )
  gateway.security?.onChange(({ acls }) => {
    if (acls) server.checkRights()
  })
  gateway.reportTubes = done => {
    server.tubes.tell()
    leader.confirmTubes(done)
  }
  if (admit === undefined && gateway.quotas !== undefined) server.enforce(gateway.quotas)
  gateway.attach(server)
  return server
}
