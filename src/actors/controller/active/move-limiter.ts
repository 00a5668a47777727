/**
 * Decides which moves may start, and says why the others wait. Each new replica copies a whole log, so repairs, drains
 * and all other moves each have a limited number of places. Only a move that can advance holds one. An instance
 * describes one moment, and counts the moves that it has admitted since.
 *
 * A move that waits for its new replica gives way to the repair of its partition, and starts again afterwards if a
 * drain or a stored plan still asks for it.
 */
import type { MemberId } from '../../../base/ids.ts'
import type { Trouble, WaitCause } from '../../../protocol/domain/placement/move-waits.ts'
import type { LeadersTable } from '../leaders-table.ts'
import type { Members } from '../metadata/record.ts'
import { type Assignment, type MetadataState, targetOf } from '../metadata/state.ts'
import type { Place } from './reassignment.ts'

/** The places for each kind of move. It is also the most moves that start although they must wait for one broker. */
export const movesMax = 100

export type MoveKind = 'repair' | 'drain' | 'other'

/** A move that is running or wanted. */
export interface Move extends Place {
  readonly assignment: Assignment
  readonly target: Members
}

export interface Wait {
  readonly cause: WaitCause
  readonly member?: MemberId
}

export interface LimiterSources {
  readonly state: MetadataState
  readonly leaders: Pick<LeadersTable, 'get'>
  readonly troubleOf: (member: MemberId) => Trouble | undefined
  readonly isUnfit: (member: MemberId) => boolean
  readonly lacksMemory?: (member: MemberId) => boolean
}

export class MoveLimiter {
  readonly #sources: LimiterSources
  readonly #advancing: Record<MoveKind, number> = { repair: 0, drain: 0, other: 0 }
  /** The running moves that wait for each broker, or for none. */
  readonly #waiting = new Map<MemberId | undefined, number>()
  /** The brokers that have no known fault, but on which so many moves have stalled that they get no further ones. */
  readonly #stalled = new Set<MemberId>()

  constructor (sources: LimiterSources) {
    this.#sources = sources
    const stalls: MemberId[] = []
    for (const move of runningMoves(sources.state)) {
      const wait = this.waitOf(move)
      this.#count(move, wait)
      if (wait?.cause === 'stalled') stalls.push(wait.member!)
    }
    for (const [member, { length }] of Map.groupBy(stalls, member => member)) {
      if (length >= movesMax) this.#stalled.add(member)
    }
  }

  readonly troubleOf = (member: MemberId): Trouble | undefined =>
    this.#sources.troubleOf(member) ?? (this.#stalled.has(member) ? 'stalled' : undefined)

  readonly isUnfit = (member: MemberId): boolean => this.#sources.isUnfit(member)

  hasPlace (kind: MoveKind): boolean {
    return this.#advancing[kind] < movesMax
  }

  /** Returns why a move does not advance, or would not if it started now. */
  waitOf (move: Move): Wait | undefined {
    const { id, partition, assignment, target } = move
    const member = addedBy(move).find(this.troubleOf) ?? this.#missedBy(target) ?? this.#missedBy(originOf(assignment))
    if (member !== undefined) return { cause: this.troubleOf(member)!, member }
    const { leaders, isUnfit, lacksMemory } = this.#sources
    // A replica that has begun to copy goes on, because followers never refuse.
    const short = addedBy(move).find(member => lacksMemory?.(member) === true && !assignment.replicas.includes(member))
    if (short !== undefined) return { cause: 'memory', member: short }
    // A broker that is unfit for another cause still copies, but the leader wants a dependable majority of the target.
    const doubtful = target.filter(member => isUnfit(member) || this.troubleOf(member))
    if (2 * doubtful.length >= target.length) return { cause: 'unfit', member: doubtful.find(isUnfit)! }
    const leadership = leaders.get(id, partition)
    if (leadership === undefined || leadership.isWithdrawn === true) return { cause: 'leader' }
    const isCurrent = leadership.generation === assignment.generation && String(target) === String(targetOf(assignment))
    return isCurrent && leadership.stalledOn !== undefined
      ? { cause: 'stalled', member: leadership.stalledOn }
      : undefined
  }

  /**
   * Returns whether a move may start now, and counts it if so. A move that would wait for its new replica or for an
   * absent broker does not start, or all such moves would copy at once when the broker is back. One that leaves a full
   * or slow broker is worth a try.
   * @param isUrgent  starts the move whatever it waits for, unless too many wait for the same broker
   */
  admits (move: Move, isUrgent = false): boolean {
    const { assignment } = move
    if (!isUrgent && this.reliesOnFullDisk(move)) return false
    const wait = this.waitOf(move)
    if (wait?.cause === 'memory') return false
    const isMoving = assignment.origin !== null
    if (wait !== undefined) {
      const isFutile = wait.cause === 'down' || wait.cause === 'lost' || addedBy(move).includes(wait.member!)
      if (isFutile && !isUrgent) return false
      if (!isMoving && (this.#waiting.get(wait.member) ?? 0) >= movesMax) return false
    } else if (addedBy(move).length > 0) {
      const [running, kind] = [{ ...move, target: targetOf(assignment) }, this.kindOf(move)]
      if (addedBy(running).length > 0 && this.kindOf(running) === kind && this.waitOf(running) === undefined) {
        return true
      }
      if (!this.hasPlace(kind)) return false
    }
    this.#count(move, wait)
    return true
  }

  /**
   * Whether the move would make a working partition depend on a full broker. Its leader cannot hold such a move back,
   * because that broker may well store the few entries of the move, and fail only afterwards.
   */
  reliesOnFullDisk ({ assignment, target }: Move): boolean {
    const missed = this.#missedBy(target)
    return missed !== undefined && this.troubleOf(missed) === 'full' &&
      this.#missedBy(originOf(assignment)) === undefined
  }

  /** A repair restores the replicas of a replaced folder, or of a drained broker that is down. */
  kindOf (move: Move): MoveKind {
    const { state } = this.#sources
    const origin = originOf(move.assignment)
    const nodes = origin.map(member => state.nodeOf(member)!)
    if (addedBy(move).every(member => nodes.includes(state.nodeOf(member)!))) return 'repair'
    const drained = nodes.map(node => state.brokers.get(node))
      .filter(broker => broker?.draining === true && !move.target.includes(broker.member))
    return drained.length === 0 ? 'other' : drained.some(broker => broker!.fenced) ? 'repair' : 'drain'
  }

  /** Whether the partition is being repaired and gets on. A further move would only put off the end of that. */
  isRepairing (move: Move): boolean {
    const running = { ...move, target: targetOf(move.assignment) }
    return addedBy(running).length > 0 && this.kindOf(running) === 'repair' && this.waitOf(running) === undefined
  }

  #count (move: Move, wait: Wait | undefined): void {
    if (wait !== undefined) this.#waiting.set(wait.member, (this.#waiting.get(wait.member) ?? 0) + 1)
    else if (addedBy(move).length > 0) this.#advancing[this.kindOf(move)]++
  }

  /** Returns a broker without which these replicas have no working majority, preferably one that can come back. */
  #missedBy (members: Members): MemberId | undefined {
    const troubled = members.filter(this.troubleOf)
    if (2 * troubled.length < members.length) return undefined
    return troubled.find(member => this.troubleOf(member) === 'down') ??
      troubled.find(member => this.troubleOf(member) !== 'lost') ?? troubled[0]
  }
}

export function* runningMoves (state: MetadataState): Generator<Move> {
  for (const { topic: { id }, partition, assignment } of state.moving()) {
    yield { id, partition, assignment, target: targetOf(assignment) }
  }
}

/** Returns the replicas that a partition had before its move, or has now if it does not move. */
export const originOf = ({ origin, replicas }: Assignment): Members => origin ?? replicas

export const addedBy = ({ assignment, target }: Move): Members =>
  target.filter(member => !originOf(assignment).includes(member))
