/**
 * Serves fetches of committed offsets. If an open transaction has offsets for a requested partition, the fetch waits
 * briefly for it to end, because the client may be taking over from the consumer that runs that transaction. The
 * coordinator waits instead of returning an error, because most clients cannot retry in this case.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { TopicId } from '../../../base/ids.ts'
import type { Decisions } from '../../../replication/replica/state-machine.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Deadline, type Deadlines } from '../../../runtime/deadlines.ts'
import { type ReplySink, reject } from './replies.ts'
import { Usage } from './budget.ts'
import { CommittedOffsets } from './committed-offsets.ts'
import type { GroupEntry } from './group-entry.ts'
import type { GroupTable } from './group-table.ts'
import type { FetchedGroup, OffsetFetch, OffsetsFetched } from './messages.ts'

/**
 * The longest time that an offset fetch waits for an open transaction to end. The client then gets the last committed
 * offset, or UNSTABLE_OFFSET_COMMIT if it requires stable offsets.
 */
const waitMs = 1000
/** The offsets of a group that does not exist. */
const noOffsets = new CommittedOffsets(new Usage())

export interface OffsetFetchesOptions {
  readonly table: GroupTable
  readonly decisions: Decisions<GroupEntry>
  readonly deadlines: Deadlines
  /** The maximum number of fetches that wait for transactions. */
  readonly waitingMax: number
  readonly expiryOf: (groupId: string) => ReadonlyMap<TopicId, number>
}

export class OffsetFetches {
  readonly #options: OffsetFetchesOptions
  /** The waiting fetches, each with its deadline. */
  readonly #waiting = new Map<OffsetFetch, Deadline>()
  /** The last seen {@link StagedOffsets.endedCount}. Waiting fetches are checked again only when it changes. */
  #endedCount = 0

  constructor (options: OffsetFetchesOptions) {
    this.#options = options
  }

  /** Replies with the committed offsets, after confirming that this coordinator is still the leader. */
  fetch (request: OffsetFetch, out: Outbox, now: number): void {
    const { deadlines, decisions, waitingMax } = this.#options
    decisions.read((known, out) => {
      if (!known) return reject(request, out)
      if (!this.#hasStagedOffsets(request) || this.#waiting.size >= waitingMax) return this.#respond(request, out)
      const deadline = new Deadline('', out => this.#end(request, out))
      this.#waiting.set(request, deadline)
      deadlines.set(deadline, now + waitMs)
    }, out)
  }

  /** Replies to the waiting fetches whose transactions have ended. */
  settle (out: Outbox): void {
    const { deadlines, table: { staged: { endedCount } } } = this.#options
    if (endedCount === this.#endedCount) return
    this.#endedCount = endedCount
    for (const [request, deadline] of this.#waiting) {
      if (this.#hasStagedOffsets(request)) continue
      deadlines.clear(deadline)
      this.#end(request, out)
    }
  }

  deposed (out: Outbox): void {
    for (const request of this.#waiting.keys()) reject(request, out)
  }

  checkInvariants (): void {
    assert(this.#waiting.size <= this.#options.waitingMax, 'the waiting fetches are bounded')
    for (const [request, deadline] of this.#waiting) {
      assert(this.#hasStagedOffsets(request), 'a fetch waits only for an open transaction')
      assert(deadline.place >= 0, 'a waiting fetch has a deadline')
    }
  }

  #hasStagedOffsets ({ groups }: OffsetFetch): boolean {
    const { staged } = this.#options.table
    return groups.some(({ groupId, topics }) =>
      staged.has(groupId) &&
      (topics === null ||
        topics.some(({ id, partitions }) => partitions.some(partition => staged.hasPartition(groupId, id, partition))))
    )
  }

  #end (request: OffsetFetch, out: ReplySink): void {
    this.#waiting.delete(request)
    this.#respond(request, out)
  }

  #respond (request: OffsetFetch, out: ReplySink): void {
    const { replyTo, correlation, groups } = request
    const reply: OffsetsFetched = {
      kind: 'offsets-fetched',
      correlation,
      groups: groups.map(group => this.#fetchGroup(group, request))
    }
    out.tell(replyTo, reply)
  }

  #fetchGroup (
    { groupId, topics: requested, isPartial }: OffsetFetch['groups'][number],
    { requiresStable = false, includesExpiry = false }: OffsetFetch
  ): FetchedGroup {
    const { groups, staged } = this.#options.table
    const offsets = groups.get(groupId)?.offsets ?? noOffsets
    const isUnstable = (id: TopicId, partition: number): boolean =>
      requiresStable && staged.hasPartition(groupId, id, partition)
    const expiry = includesExpiry ? this.#options.expiryOf(groupId) : undefined
    const topics = offsets.fetch(requested).map(({ id, partitions }) => ({
      id,
      ...expiry?.has(id) === true && { expiresAtMs: expiry.get(id)! },
      partitions: partitions.map(entry => isUnstable(id, entry.partition) ? { ...entry, ...unstable } : entry)
    }))
    const lacks = isPartial || topics.some(({ partitions }) => partitions.some(({ offset }) => offset === -1))
    const found = new Set(topics.map(({ id }) => id))
    const others = lacks
      ? [...staged.topics([groupId]).union(new Set(offsets.topics))].filter(id => !found.has(id))
      : []
    return { groupId, errorCode: ErrorCode.NONE, topics, others }
  }
}

const unstable = { offset: -1, leaderEpoch: -1, metadata: '', errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT }
