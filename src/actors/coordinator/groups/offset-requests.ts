/**
 * Handles offset commits and deletions. Each request is answered once its log entry is committed, and requests do not
 * wait for one another. Offset changes and membership changes reach the log in the order the coordinator made them.
 */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { TopicId } from '../../../base/ids.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Decisions } from '../../../replication/replica/state-machine.ts'
import { reject } from './replies.ts'
import { type Budget, Usage } from './budget.ts'
import { offsetBytes as committedBytes } from './committed-offsets.ts'
import type { GroupEntry, SavedOffset } from './group-entry.ts'
import type { GroupTable } from './group-table.ts'
import { type Caller, objectBytes, textBytes } from './member.ts'
import type { CommittedGroup, GroupReply, ListCommitted, OffsetCommit, OffsetDelete } from './messages.ts'
import { stagedOffsetBytes } from './staged-offsets.ts'
import type { JoinedCommit } from './transaction-offsets.ts'
import { RecentLosses } from './share/recent-losses.ts'
import { routineBytes } from '../memory-gate.ts'

const nothing = new Usage()
/** An offset that replaces another is never refused for lack of memory if its metadata is this short. */
const shortMetadataBytes = 64

/** The size of one offset commit. */
interface Size {
  /** The amounts by which the commit increases the coordinator's resource usage. */
  readonly added: Usage
  entryBytes: number
  /** The growth that needs free memory. */
  newBytes: number
}

export class OffsetRequests {
  readonly losses = new RecentLosses()
  readonly #table: GroupTable
  readonly #decisions: Decisions<GroupEntry>
  readonly #budget: Budget

  constructor (table: GroupTable, decisions: Decisions<GroupEntry>, budget: Budget) {
    this.#table = table
    this.#decisions = decisions
    this.#budget = budget
  }

  /** @param rejection  the error code that rejects this member's commit, or 0 if the commit is allowed */
  commit (request: OffsetCommit | JoinedCommit, rejection: number, at: number, out: Outbox): void {
    const { groupId, correlation } = request
    const transaction = 'transaction' in request ? request.transaction : undefined
    const added = new Usage()
    const size: Size = { added, entryBytes: 0, newBytes: 0 }
    const group = this.#table.groups.get(groupId)
    const errorCodes: number[] = []
    const committed: Array<[TopicId, SavedOffset[]]> = []
    for (const { id, partitions } of request.topics) {
      const offsets: SavedOffset[] = []
      for (const { partition, offset, leaderEpoch, metadata } of partitions) {
        const errorCode = rejection === ErrorCode.NONE
          ? this.#admit(group?.offsets.metadataBytes(id, partition), metadata ?? '', transaction !== undefined, size)
          : rejection
        if (errorCode === ErrorCode.NONE) offsets.push([partition, offset, leaderEpoch, metadata ?? ''])
        errorCodes.push(errorCode)
      }
      if (offsets.length > 0) committed.push([id, offsets])
    }
    const reply: GroupReply = { kind: 'offsets-committed', correlation, errorCodes }
    // An empty commit waits for the earlier ones, so that the SDK can tell a slow disk from a dead connection by it.
    if (request.topics.length === 0) {
      const begins = request.hasBegun === true && group?.hasBegun === false
      return this.#decide(begins ? [{ kind: 'begun', id: groupId }] : [], nothing, request, () => reply, out)
    }
    if (committed.length === 0) return out.tell(request.replyTo, reply)
    if (group === undefined) {
      added.groups = 1
      added.bytes += objectBytes + textBytes(groupId)
    }
    // A member's first commit covers all its partitions.
    const routineMax = routineBytes + (request.generation < 0 ? 0 : errorCodes.length * shortMetadataBytes)
    const newBytes = group === undefined ? added.bytes : size.newBytes
    if (this.#budget.memoryRefusal(groupId, newBytes, routineMax) !== undefined) {
      const refused = errorCodes.map(errorCode => errorCode || ErrorCode.COORDINATOR_NOT_AVAILABLE)
      return out.tell<GroupReply>(request.replyTo, { ...reply, errorCodes: refused })
    }
    const fields = { id: groupId, at, topics: committed }
    if (transaction === undefined) {
      return this.#decide([{ kind: 'offsets', ...fields }], added, request, () => reply, out)
    }
    // If the transaction ends before these offsets reach the log, they are ignored. Reply with a retriable error in
    // that case, so that the producer learns the transaction's state when it retries.
    const ended: GroupReply = { ...reply, errorCodes: errorCodes.map(() => ErrorCode.CONCURRENT_TRANSACTIONS) }
    const { producerId, number } = transaction
    this.#decide(
      [{ kind: 'offsets-pending', ...fields, ...transaction }],
      added,
      request,
      () => this.#table.staged.isOpen(producerId, number) ? reply : ended,
      out
    )
  }

  /**
   * Returns the error code if one more offset would exceed a limit. Otherwise adds the offset to `size` and returns 0.
   * @param present  the size of the metadata already committed for the partition, or undefined if it has no offset
   */
  #admit (present: number | undefined, metadata: string, isStaged: boolean, size: Size): number {
    const { added } = size
    const offsetBytes = isStaged ? stagedOffsetBytes : committedBytes
    const { config, committedPartitions, bytes } = this.#budget
    const metadataBytes = Buffer.byteLength(metadata)
    if (metadataBytes > config.offsetMetadataBytesMax) return ErrorCode.OFFSET_METADATA_TOO_LARGE
    const entryBytes = size.entryBytes + offsetBytes + metadataBytes
    if (entryBytes > config.entryBytesMax) return ErrorCode.INVALID_COMMIT_OFFSET_SIZE
    const isNew = present === undefined
    if (isNew && committedPartitions + added.committedPartitions >= config.committedPartitionsMax) {
      return ErrorCode.INVALID_COMMIT_OFFSET_SIZE
    }
    const growth = isNew ? offsetBytes + metadataBytes : Math.max(metadataBytes - present, 0)
    if (growth > 0 && bytes + added.bytes + growth > config.bytesMax) return ErrorCode.INVALID_COMMIT_OFFSET_SIZE
    // An offset committed in a transaction needs extra memory until the transaction ends. To keep transactions working
    // at the memory limit, allow them one maximum-size commit above it. Beyond that, tell the producer to retry.
    const stored = isStaged ? offsetBytes + metadataBytes : growth
    if (isStaged && bytes + added.bytes + stored > config.bytesMax + config.entryBytesMax) {
      return ErrorCode.CONCURRENT_TRANSACTIONS
    }
    size.entryBytes = entryBytes
    added.bytes += stored
    if (isNew || metadataBytes > shortMetadataBytes) size.newBytes += growth
    if (isNew || isStaged) added.committedPartitions++
    return ErrorCode.NONE
  }

  list ({ replyTo, correlation, only }: ListCommitted, wallMs: number, out: Outbox): void {
    const { shares, settings } = this.#table
    const groups: CommittedGroup[] = []
    for (const groupId of only === undefined ? this.#table.groups.keys() : [only]) {
      const group = this.#table.groups.get(groupId)
      if (group === undefined) continue
      const { offsets, at, type, memberCount: members } = group
      const readsWholeTopics = type === 'consumer' || group.changed?.protocolType === 'consumer'
      if (offsets.isEmpty && !(readsWholeTopics && members > 0)) continue
      const idleMs = members > 0 ? 0 : Math.max(0, wallMs - at)
      const progress = type === 'share'
        ? {
          topics: shares.progress(groupId, offsets),
          isOrdered: settings.of(groupId).share.isOrdered,
          lostCount: this.losses.of(group, wallMs)
        }
        : { topics: offsets.list(), retriesInPlace: offsets.retriesInPlace, readsWholeTopics }
      groups.push({ groupId, members, idleMs, subscribed: group.topicsRead(), ...progress })
    }
    out.tell(replyTo, { kind: 'committed-listed', correlation, groups } as GroupReply)
  }

  /** @param isInUse  whether a member subscribes to the topic with that name */
  delete (request: OffsetDelete, isInUse: (name: string) => boolean, out: Outbox): void {
    const gone: Array<[TopicId, readonly number[]]> = []
    const topics = request.topics.map(({ id, name, partitions }) => {
      const errorCode = isInUse(name) ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : ErrorCode.NONE
      if (errorCode === ErrorCode.NONE && partitions.length > 0) gone.push([id, partitions])
      return { id, partitions: partitions.map(partition => ({ partition, errorCode })) }
    })
    const reply: GroupReply = {
      kind: 'offsets-deleted',
      correlation: request.correlation,
      errorCode: ErrorCode.NONE,
      topics
    }
    if (gone.length === 0) return out.tell(request.replyTo, reply)
    this.#decide([{ kind: 'offsets-gone', id: request.groupId, topics: gone }], nothing, request, () => reply, out)
  }

  #decide (entries: readonly GroupEntry[], added: Usage, caller: Caller, reply: () => GroupReply, out: Outbox): void {
    this.#budget.undecided.change(added, 1)
    this.#decisions.decide(entries, (committed, out) => {
      this.#budget.undecided.change(added, -1)
      if (committed) out.tell(caller.replyTo, reply())
      else reject(caller, out)
    }, out)
  }
}
