/**
 * Logs the expiry or eviction of a group's offsets, and warns before an expiry if the group has unread messages. The
 * coordinator does not know where partitions end, so this asks their leaders.
 */
import type { ExpiringOffsets, ExpiryReports } from '../../actors/coordinator/groups/group-expiry.ts'
import type { CommittedGroup } from '../../actors/coordinator/groups/messages.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { lagIn, partitionRanges } from '../../net/gateway/partition-ranges.ts'
import { metrics, type ThreadCounters } from '../../runtime/metrics/metrics.ts'

/** The most offsets in one log line. With them, an operator can set an expired group back to where it was. */
const offsetsShownMax = 100

/** A topic that the group reads or commits again gets a new time, and with it a new warning. */
const keyOf = ({ groupId, id, expiresAtMs }: ExpiringOffsets): string => `${id} ${expiresAtMs} ${groupId}`

/** Serves one coordinator. */
export class ExpiryLog implements ExpiryReports {
  readonly #logger: Logger
  readonly #counters: ThreadCounters
  readonly #gateway: () => Gateway | undefined
  /** The keys of the offsets that have had their warning, and are still about to expire. */
  #warned = new Set<string>()
  /** The newest report, while it waits for the check of the previous one. */
  #next: readonly ExpiringOffsets[] | undefined
  #isChecking = false

  /** @param gateway  returns the thread's network actor, which is replaced when it restarts */
  constructor (logger: Logger, counters: ThreadCounters, gateway: () => Gateway | undefined) {
    this.#logger = logger
    this.#counters = counters
    this.#gateway = gateway
  }

  expired (removed: ExpiringOffsets): void {
    this.#logger.info(this.#fieldsOf(removed.groupId, removed), 'offsets have expired')
  }

  evicted (groupId: string, topics: CommittedGroup['topics']): void {
    this.#counters.add(metrics.evictedGroups)
    for (const topic of topics) this.#logger.warn(this.#fieldsOf(groupId, topic), 'an idle group was evicted')
  }

  #fieldsOf (group: string, { id, offsets }: CommittedGroup['topics'][number]) {
    const topic = this.#gateway()?.metadata.byId(id)?.name ?? id
    const shown = Object.fromEntries(offsets.slice(0, offsetsShownMax).map(([index, offset]) => [index, offset]))
    return { group, topic, partitions: offsets.length, offsets: shown }
  }

  expiring (all: readonly ExpiringOffsets[]): void {
    this.#next = all
    if (this.#isChecking) return
    this.#checkReports().catch((error: unknown) => this.#logger.error({ error }, 'cannot check expiring offsets'))
  }

  async #checkReports (): Promise<void> {
    this.#isChecking = true
    try {
      while (this.#next !== undefined) {
        const all = this.#next
        this.#next = undefined
        await this.#check(all)
      }
    } finally {
      this.#isChecking = false
    }
  }

  /** Offsets without unread messages are checked again with the next report, because messages may still arrive. */
  async #check (all: readonly ExpiringOffsets[]): Promise<void> {
    this.#warned = this.#warned.intersection(new Set(all.map(keyOf)))
    const gateway = this.#gateway()
    if (gateway?.metadata.ready !== true) return
    const unwarned = all.flatMap(one => {
      const topic = gateway.metadata.byId(one.id)
      if (topic === undefined || this.#warned.has(keyOf(one))) return []
      // A negative offset counts as none, because kafkajs resets groups with it.
      return { ...one, topic, offsets: one.offsets.filter(([index, at]) => at >= 0 && index < topic.partitions.length) }
    })
    const wanted = new Map(
      unwarned.flatMap(({ topic, offsets }) => offsets.map(([index]) => [topic.partitions[index], { topic, index }]))
    )
    const ranges = await partitionRanges(gateway, [...wanted.values()])
    for (const one of unwarned) {
      const lag = one.offsets.reduce((sum, [index, offset]) => {
        const range = ranges.get(one.topic.partitions[index]!)
        return sum + (range === undefined ? 0 : lagIn(range, offset, 0))
      }, 0)
      if (lag === 0) continue
      this.#warned.add(keyOf(one))
      this.#logger.warn(
        { group: one.groupId, topic: one.topic.name, lag, expiresAt: new Date(one.expiresAtMs).toISOString() },
        'offsets expire although their group has unread messages; start a consumer, or raise offsets.retention_minutes'
      )
    }
  }
}
