/** The gauges, counters and log lines of a reactor thread as a whole. Its partitions have their own. */
import { noNode } from '../../actors/controller/messages.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import type { BrokerPages } from '../../net/http/broker-pages.ts'
import { type Metric, type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { RuntimeEvent } from '../../runtime/runtime-event.ts'
import type { ReactorInit } from '../actor-specs.ts'
import { CrashWatchdog } from '../watchdogs/crash-watchdog.ts'
import { LostLeaders } from '../watchdogs/lost-leaders.ts'
import { logRuntimeEvents } from '../watchdogs/runtime-events.ts'

/** How often leaderless partitions are logged. It is well above the second that an ordinary election takes. */
const leaderlessEveryS = 10

interface ThreadReportsOptions {
  readonly context: ThreadContext<ReactorInit>
  readonly counters: ThreadCounters
  /** Returns the sum of a metric over all threads. */
  readonly total: (metric: Metric) => number
  readonly logger: Logger
}

interface ThreadState {
  readonly openFiles: number
  readonly wheelEntries: number
  readonly groupMembers: number
  readonly isOverloaded: boolean
}

export class ThreadReports {
  readonly leaders: LostLeaders
  readonly #options: ThreadReportsOptions
  readonly #crashes = new CrashWatchdog()
  readonly #logEvent: (event: RuntimeEvent) => void

  constructor (options: ThreadReportsOptions) {
    this.#options = options
    this.leaders = new LostLeaders(options.logger)
    this.#logEvent = logRuntimeEvents(options.logger, options.counters)
  }

  /** Call it once a second. */
  measure ({ openFiles, wheelEntries, groupMembers, isOverloaded }: ThreadState): void {
    const { counters } = this.#options
    counters.set(metrics.openFiles, openFiles)
    counters.set(metrics.wheelEntries, wheelEntries)
    counters.set(metrics.groupMembers, groupMembers)
    counters.set(metrics.overloaded, Number(isOverloaded))
    counters.set(metrics.crashingActors, this.#crashes.check())
    this.leaders.writeLost()
  }

  /** Only thread 0 logs the leaderless partitions, because all threads have the same metadata. */
  leaderless (seconds: number, pages: BrokerPages, { metadata }: Gateway): void {
    const { context: { thread, init }, total } = this.#options
    if (seconds % leaderlessEveryS !== 0 || thread !== 0) return
    const count = Math.max(0, pages.ownPartitions().leaderless - total(metrics.openingPartitions))
    this.leaders.writeLeaderless(count, init.raftAddress !== undefined && metadata.cluster.controller === noNode)
  }

  runtimeEvent (event: RuntimeEvent): void {
    this.#logEvent(event)
    this.#crashes.observe(event)
  }

  journalWritten (groups: number): void {
    this.#options.counters.add(metrics.journalWrites)
    this.#options.counters.add(metrics.journalGroups, groups)
  }

  journalFailed (error: unknown): void {
    this.#options.logger.warn({ error }, 'journal failed; partitions sync separately until it is replaced')
  }

  quotasApply (): void {
    const { context, logger } = this.#options
    if (context.thread !== 0) return
    logger.warn({}, 'stored quotas apply although security is off; ringmq quota list shows them')
  }

  quotasNotLoaded (error: unknown): void {
    this.#options.logger.error({ error }, 'quotas do not apply, because their code cannot be loaded')
  }

  awaitingMetadata (): void {
    this.#options.logger.info({}, 'waiting for the metadata of the cluster before clients are served')
  }

  listeningForJobs (): void {
    this.#options.counters.set(metrics.jobListeners, 1)
  }
}
