/** What a reactor thread passes to the code that it loads on demand. */
import type { BrokerImage } from '../../actors/controller/metadata/image-messages.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { RandomSource } from '../../base/prng.ts'
import type { PeerCalls } from '../../net/discovery/peer-calls.ts'
import type { Descriptors } from '../../storage/disk/descriptors.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import type { Resolver } from '../../net/peers/resolver.ts'
import type { Transport } from '../../net/peers/transport.ts'
import type { MemberId } from '../../base/ids.ts'
import type { ThreadLinks } from '../../replication/replica/pacing/thread-links.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { GuardedClock } from '../clock/guarded-clock.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'

export interface ReactorDependencies {
  readonly context: ThreadContext<ReactorInit>
  /** The thread's access to the outside world, which a simulator can replace; a subset of `GuardedIo`. */
  readonly io: {
    readonly clock: GuardedClock
    readonly random: RandomSource
    readonly disk: Disk
    readonly memory: MemoryBudget
    readonly descriptors?: Descriptors
    readonly transport: Transport
    readonly resolver?: Resolver | undefined
    readonly calls: PeerCalls
    readonly sleep: (delayMs: number) => Promise<void>
  }
  readonly threadLinks: ThreadLinks
  readonly brokers: () => readonly BrokerImage[]
  readonly onBeat: (member: MemberId, sentAt: number) => void
  readonly metrics: ThreadCounters
  readonly logger: Logger
}
