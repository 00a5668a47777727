/** The gauges of a thread's tiered partitions. */
import type { ArchiveDependencies } from '../../actors/partition/archive/dependencies.ts'
import { Partition } from '../../actors/partition/partition.ts'
import type { ArchiveFailure, ArchiveJob, ArchiveRequests, RunArchiveJob } from '../../storage/tiering/requests.ts'
import type { Clock } from '../../base/clock.ts'
import { archiveProblems, type ThreadCounters, metrics, outageCauses, totalOf } from '../../runtime/metrics/metrics.ts'
import { type TopicCounts, topicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import type { Replica } from '../../replication/replica/replica.ts'
import type { Actor } from '../../runtime/actor.ts'

/** How long a failure counts if its job is not repeated, as when the consumer has given up. */
const shownMs = 5 * 60_000

interface Failed extends ArchiveFailure {
  readonly at: number
}

interface FailedRead extends Failed {
  readonly name: string
  /** An object that retention has removed under its reader is not missing. */
  readonly isNeeded: () => boolean
}

export class ArchiveGauges {
  readonly #counters: ThreadCounters
  readonly #allCounters: readonly ThreadCounters[]
  readonly #clock: Clock
  readonly #reads = new WeakMap<Replica, FailedRead>()
  readonly #ownJobs = new Map<ArchiveJob, Failed | undefined>()
  #topics = new Map<TopicCounts, { archived: number, backlog: number }>()

  constructor (counters: ThreadCounters, allCounters: readonly ThreadCounters[], clock: Clock) {
    this.#counters = counters
    this.#allCounters = allCounters
    this.#clock = clock
  }

  /** A failing job of the broker itself counts as one partition, unless any partition has the same problem. */
  noteOwnJob (job: ArchiveJob, failure: ArchiveFailure | undefined): void {
    this.#ownJobs.set(job, failure && { ...failure, at: this.#clock.monotonicMs() })
  }

  /** Wraps the downloads of a partition's cold reads, so that their failures count. */
  watchReads ({ replica, state }: ArchiveDependencies, run: RunArchiveJob): RunArchiveJob {
    return async (job, request) => {
      const read = request as ArchiveRequests['index' | 'download']
      const { name, end } = 'chunk' in read ? read.chunk : { name: read.row.index, end: read.row.end }
      const outcome = await run(job, request)
      const last = this.#reads.get(replica)
      if (outcome.failure !== undefined) {
        const isNeeded = (): boolean => end > state.starts.last
        this.#reads.set(replica, { ...outcome.failure, at: this.#clock.monotonicMs(), name, isNeeded })
      } else if (last?.problem !== 'missing' || last.name === name) this.#reads.delete(replica)
      return outcome
    }
  }

  /** A repaired object may never be read again, and the checks report the losses that remain. */
  forgetReads (replica: Replica): void {
    this.#reads.delete(replica)
  }

  /** @param open  all partitions of the thread */
  measure (open: ReadonlyMap<Replica, { readonly counts: TopicCounts, readonly actor: Actor }>): void {
    const since = this.#clock.monotonicMs() - shownMs
    const recent = (failed: Failed | undefined) => failed !== undefined && failed.at > since ? failed : undefined
    const own = Array.from(this.#ownJobs.values(), recent)
    const failures: Array<ArchiveFailure | undefined> = []
    const topics = this.#topics
    const sum = { archived: 0, backlog: 0, backlogMs: 0 }
    for (const [replica, { counts, actor }] of open) {
      const status = actor instanceof Partition ? actor.measures.archiveStatus : undefined
      if (status === undefined) continue
      const read = this.#reads.get(replica)
      failures.push(status.failure)
      if (read?.isNeeded() === true && read.problem !== status.failure?.problem) failures.push(recent(read))
      if (!status.leads) continue
      const { archived = 0, backlog = 0 } = topics.get(counts) ?? {}
      topics.set(counts, { archived: archived + status.archivedBytes, backlog: backlog + status.backlogBytes })
      sum.backlogMs = Math.max(sum.backlogMs, status.backlogMs)
    }
    this.#topics = new Map()
    for (const [counts, { archived, backlog }] of topics) {
      counts.set(topicMetrics.archiveBytes, archived)
      counts.set(topicMetrics.archiveBacklogBytes, backlog)
      sum.archived += archived
      sum.backlog += backlog
      // The next measurement must reset these gauges if the thread then leads no partition of the topic.
      if (archived + backlog > 0) this.#topics.set(counts, { archived: 0, backlog: 0 })
    }
    this.#counters.set(metrics.archiveBytes, sum.archived)
    this.#counters.set(metrics.archiveBacklogBytes, sum.backlog)
    this.#counters.set(metrics.archiveBacklogSeconds, sum.backlogMs / 1000)
    for (const [index, name] of archiveProblems.entries()) {
      const onOtherThreads = totalOf(this.#allCounters, metrics.archiveProblems, index) -
        this.#counters.at(metrics.archiveProblems, index)
      const count = failures.filter(failure => failure?.problem === name).length
      const isOwn = own.some(failure => failure?.problem === name)
      this.#counters.set(metrics.archiveProblems, count || Number(isOwn && onOtherThreads === 0), index)
    }
    const outages = [...own, ...failures].map(failure => failure?.problem === 'unavailable' && failure.outage)
    for (const [index, cause] of outageCauses.entries()) {
      this.#counters.set(metrics.archiveUnavailable, Number(outages.includes(cause)), index)
    }
  }
}
