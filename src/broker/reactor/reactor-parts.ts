/** What a reactor thread passes to the code that it loads on demand. */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { MetricRow } from '../../base/metrics/metrics.ts'
import type { RandomSource } from '../../base/prng.ts'
import type { PeerCalls } from '../../discovery/peer-calls.ts'
import type { Descriptors } from '../../disk/descriptors.ts'
import type { Disk } from '../../disk/disk.ts'
import type { Transport } from '../../net/peers/transport.ts'
import type { ThreadLinks } from '../../replica/pacing/thread-links.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { ReactorInit } from '../actor-specs.ts'

export interface ReactorParts {
  readonly context: ThreadContext<ReactorInit>
  /** The thread's access to the outside world, which a simulator can replace; a subset of `ReactorPorts`. */
  readonly ports: {
    readonly clock: Clock
    readonly random: RandomSource
    readonly disk: Disk
    readonly descriptors?: Descriptors
    readonly transport: Transport
    readonly calls: PeerCalls
  }
  readonly threadLinks: ThreadLinks
  readonly metrics: MetricRow
  readonly logger: Logger
}
