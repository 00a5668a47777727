/**
 * Runs the consumer groups in one broker's memory while the cluster's feature level is too low to store them in a log.
 * When the level is raised, this coordinator stops and moves the groups into the partitions of `__consumer_offsets`.
 * Each group keeps its offsets and members, just like after any other change of coordinator.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId } from '../../../base/ids.ts'
import { groupPartition } from '../../../protocol/domain/group-partition.ts'
import { MemoryDecisions } from '../../../replication/replica/memory-decisions.ts'
import {
  type Actor,
  type Message,
  type Outbox,
  type Reply,
  type Request,
  undeliverable
} from '../../../runtime/actor.ts'
import type { CommittedOffsets } from './committed-offsets.ts'
import { partitionBytesMax } from './group-config.ts'
import { GroupCoordinator, type GroupCoordinatorOptions } from './group-coordinator.ts'
import { GroupTable } from './group-table.ts'
import { memberBytes, objectBytes } from './member.ts'
import type {
  ContinueGroup,
  GroupMessage,
  GroupRequest,
  GroupsHandedOver,
  HandOverGroups,
  OffsetCommit,
  OffsetsCommitted
} from './messages.ts'

/** The maximum number of requests in flight while the groups are copied to `__consumer_offsets`. */
const inFlightMax = 100
/** The maximum number of offsets in one of the commit requests that migrate a group to `__consumer_offsets`. */
const offsetsMax = 1000
const moveDeadlineMs = 10_000
/** How often the migration retries rejected offset commits, a second apart. No group is served meanwhile. */
const attemptsMax = 10

/** A request that copies a group's members, or some of its offsets, into a partition of `__consumer_offsets`. */
type Move =
  Pick<ContinueGroup, 'kind' | 'groupId' | 'changed'> |
  Pick<OffsetCommit, 'kind' | 'groupId' | 'generation' | 'memberId' | 'instanceId' | 'topics'>

export interface GroupsInMemoryOptions extends Omit<GroupCoordinatorOptions, 'table' | 'decisions'> {
  /** The maximum size in bytes of the groups in one partition of `__consumer_offsets`. */
  readonly partitionBytesMax?: number
  readonly warn: (fields: Readonly<Record<string, unknown>>, text: string) => void
}

/** Returns a coordinator without a log. Changes take effect immediately, and are lost when the broker stops. */
export function groupsInMemory (
  options: Omit<GroupCoordinatorOptions, 'table' | 'decisions'>,
  table = new GroupTable()
): GroupCoordinator {
  return new GroupCoordinator({ ...options, table, decisions: new MemoryDecisions(table) })
}

export class GroupsInMemory implements Actor {
  readonly #options: GroupsInMemoryOptions
  readonly #table = new GroupTable()
  /** The in-memory coordinator, or undefined once it has stopped. */
  #coordinator: GroupCoordinator | undefined
  /** The migration requests that are still to be sent to the partitions of `__consumer_offsets`. */
  #left: Move[] = []
  /**
   * The migration requests that restore the groups' members. They are sent after the offsets, because once a group has
   * members, it rejects offset commits from anyone else.
   */
  #last: Move[] = []
  /** The migration requests that were rejected. They are retried when the controller next asks for the migration. */
  #rejected: Move[] = []
  #attempts = 0
  #lastWarning = ''
  readonly #inFlight = new Map<number, Move>()
  /** The controller's latest request to migrate the groups into `__consumer_offsets`. */
  #request: HandOverGroups | undefined

  constructor (options: GroupsInMemoryOptions) {
    this.#options = options
    this.#coordinator = groupsInMemory(options, this.#table)
  }

  get memberCount (): number {
    return this.#coordinator?.memberCount ?? 0
  }

  receive (message: Message, out: Outbox, now: number): void {
    switch (message.kind) {
      case 'hand-over-groups':
        this.#handOver(message as HandOverGroups, out)
        break
      case 'group-continued':
        this.#moved(message as Reply, [], out)
        break
      case 'offsets-committed':
        this.#moved(message as Reply, (message as OffsetsCommitted).errorCodes, out)
        break
      case 'undeliverable':
        this.#requeue(message as Reply)
        break
      default:
        if (this.#coordinator !== undefined) this.#coordinator.receive(message as GroupMessage, out, now)
        else if ('replyTo' in message) {
          out.tell((message as Request).replyTo, undeliverable((message as Request).correlation, 'moved'))
        }
    }
  }

  followDate (out: Outbox, now: number): boolean {
    return this.#coordinator?.followDate(out, now) === true
  }

  checkInvariants (): void {
    this.#table.checkInvariants()
    this.#coordinator?.checkInvariants(true)
    assert(this.#inFlight.size <= inFlightMax, 'the migration requests in flight are bounded')
    const moveCount = this.#left.length + this.#last.length + this.#rejected.length + this.#inFlight.size
    assert(
      this.#coordinator === undefined || moveCount === 0,
      'groups migrate only after their coordinator has stopped'
    )
  }

  #handOver (request: HandOverGroups, out: Outbox): void {
    if (request.to.length === 0) return this.#giveUp(request, out)
    this.#request = request
    if (this.#coordinator !== undefined) {
      if (!this.#fits(request.to.length)) {
        return this.#warnOnce(
          {},
          'consumer groups stay in memory, as one partition of their topic would get too many of them; ' +
            'delete unused groups'
        )
      }
      this.#end(out)
      for (const [groupId, { changed, offsets }] of this.#table.groups) {
        this.#left.push(...commitsOf(groupId, offsets))
        if (changed !== undefined) this.#last.push({ kind: 'continue-group', groupId, changed })
      }
    }
    if (this.#inFlight.size === 0 && this.#rejected.length > 0) {
      this.#attempts++
      this.#left.push(...this.#rejected.splice(0))
    }
    this.#resume(out)
  }

  #end (out: Outbox): void {
    this.#coordinator?.deposed(out)
    this.#coordinator = undefined
  }

  /**
   * Handles the case that some partitions of `__consumer_offsets` stay unavailable, so that the groups cannot migrate.
   * If the in-memory coordinator still runs and has groups, nothing changes. Otherwise the migration is reported as
   * lost, so that the controller recreates the topic.
   */
  #giveUp ({ replyTo, correlation }: HandOverGroups, out: Outbox): void {
    if (this.#coordinator !== undefined && this.#coordinator.groupCount > 0) return
    this.#end(out)
    const groups = this.#table.groups.size
    if (groups > 0) {
      this.#warnOnce(
        { groups },
        'a partition of __consumer_offsets was lost before the groups had moved into it: their offsets are lost'
      )
    }
    out.tell<GroupsHandedOver>(replyTo, { kind: 'groups-handed-over', correlation, isLost: true })
  }

  #resume (out: Outbox): void {
    const { replyTo, correlation, to } = this.#request!
    while (this.#left.length > 0 && this.#inFlight.size < inFlightMax) this.#move(this.#left.pop()!, to, out)
    if (this.#inFlight.size > 0) return
    const isOver = this.#rejected.length === 0 || this.#attempts >= attemptsMax
    if (this.#rejected.length > 0) {
      const groups = new Set(this.#rejected.map(({ groupId }) => groupId))
      const text = `cannot move offsets of consumer groups into their topic; ${
        isOver ? 'they are lost' : 'trying again'
      }`
      this.#warnOnce({ commits: this.#rejected.length, groups: [...groups].slice(0, 10) }, text)
    }
    if (!isOver) return
    // Drop the offsets that could not be migrated. A later retry could overwrite newer offsets from the clients.
    this.#rejected = []
    if (this.#last.length > 0) {
      this.#left = this.#last.splice(0)
      return this.#resume(out)
    }
    out.tell<GroupsHandedOver>(replyTo, { kind: 'groups-handed-over', correlation, isLost: false })
  }

  /** Whether every partition of `__consumer_offsets` would stay within its size limit after the migration. */
  #fits (partitions: number): boolean {
    const bytes: number[] = Array(partitions).fill(0)
    for (const [groupId, { changed, offsets }] of this.#table.groups) {
      const members = changed?.members.reduce((sum, member) => sum + memberBytes(member), 0) ?? 0
      bytes[groupPartition(groupId, partitions)]! += objectBytes + groupId.length + offsets.bytes + members
    }
    return Math.max(...bytes) <= (this.#options.partitionBytesMax ?? partitionBytesMax)
  }

  /** Logs a warning unless it repeats the previous one, because the controller retries every second. */
  #warnOnce (fields: Readonly<Record<string, unknown>>, text: string): void {
    const lastWarning = JSON.stringify([fields, text])
    if (lastWarning !== this.#lastWarning) this.#options.warn(fields, text)
    this.#lastWarning = lastWarning
  }

  #moved ({ correlation }: Reply, errorCodes: readonly number[], out: Outbox): void {
    const move = this.#inFlight.get(correlation)
    if (move === undefined) return
    this.#inFlight.delete(correlation)
    // Retrying the whole commit is safe, even if some of its offsets were accepted.
    if (errorCodes.some(errorCode => errorCode !== ErrorCode.NONE)) this.#rejected.push(move)
    this.#resume(out)
  }

  #move (move: Move, to: readonly ActorId[], out: Outbox): void {
    this.#inFlight.set(out.ask<GroupRequest>(to[groupPartition(move.groupId, to.length)]!, move, moveDeadlineMs), move)
  }

  /** Queues an undelivered request again. It is sent with the next requests, or when the controller retries. */
  #requeue ({ correlation }: Reply): void {
    const move = this.#inFlight.get(correlation)
    if (move !== undefined && this.#inFlight.delete(correlation)) this.#left.push(move)
  }
}

/** Splits a group's offsets into small commit requests without a member id, to migrate them into the log. */
function commitsOf (groupId: string, offsets: CommittedOffsets): Move[] {
  const moves: Move[] = []
  for (const { id, partitions } of offsets.fetch(null)) {
    for (let start = 0; start < partitions.length; start += offsetsMax) {
      const topics = [{ id, partitions: partitions.slice(start, start + offsetsMax) }]
      moves.push({ kind: 'offset-commit', groupId, generation: -1, memberId: '', instanceId: null, topics })
    }
  }
  return moves
}
