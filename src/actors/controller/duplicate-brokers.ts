/**
 * The controller's part in keeping duplicates out (see discovery/duplicate-brokers.ts). It keeps a duplicate from
 * registering its addresses, and decides whether this broker believes a peer that calls it a duplicate.
 */
import type { MemberId } from '../../base/ids.ts'
import type { MemberStatus, DuplicateRejected } from '../../replication/replica/link-messages.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { MetadataState } from './metadata/state.ts'
import type { ControllerOptions } from './options.ts'
import { type ActiveRequest, type PlainReply, rejection } from './replies.ts'

/** Every broker sends something to every other at each beat. */
export const unheardBeatsMin = 3

type DuplicateOptions = Pick<ControllerOptions, 'member' | 'incarnation' | 'onDuplicate' | 'isOutdated' | 'timing'>

export class DuplicateBrokers {
  readonly #options: DuplicateOptions
  readonly #state: MetadataState
  readonly #present: ReadonlySet<MemberId>
  /** For each member, the process that last responded at its address. */
  readonly #incarnations = new Map<MemberId, number>()
  #heardAt = -Infinity
  #isStopping = false

  /** @param present  the other members that are reachable and not shutting down */
  constructor (options: DuplicateOptions, state: MetadataState, present: ReadonlySet<MemberId>) {
    this.#options = options
    this.#state = state
    this.#present = present
    this.#incarnations.set(options.member, options.incarnation)
  }

  link ({ member, incarnation }: MemberStatus): void {
    if (incarnation !== undefined) this.#incarnations.set(member, incarnation)
  }

  heard (now: number): void {
    this.#heardAt = now
  }

  /**
   * Returns the reply to a join that would take a member's addresses from another process. The error is retriable,
   * because that process may just have ended.
   */
  refusal (request: ActiveRequest): PlainReply | undefined {
    if (request.kind !== 'join' || request.body.incarnation === undefined) return undefined
    const { directoryId, incarnation, host, port, raftHost, raftPort } = request.body
    const broker = this.#state.brokers.values().find(broker => broker.directoryId === directoryId)
    if (broker === undefined || (this.#incarnations.get(broker.member) ?? incarnation) === incarnation) return undefined
    // A process that claims the registered address for brokers can wait until it has responded there.
    const isRefused = broker.raftHost === raftHost && broker.raftPort === raftPort
      ? broker.host !== host || broker.port !== port
      : broker.member === this.#options.member || this.#present.has(broker.member)
    const reason = `another process of broker ${broker.name} has responded at its registered address`
    return isRefused ? rejection(request, ErrorCode.NOT_CONTROLLER, reason) : undefined
  }

  /** No broker connects to a duplicate. If one still talks to this broker, the accuser may have an outdated address. */
  rejected ({ reason }: DuplicateRejected, out: Outbox, now: number): void {
    const { isOutdated, timing } = this.#options
    if (this.#isStopping || now - this.#heardAt < unheardBeatsMin * timing.beatMs) return
    if (isOutdated?.(reason) === true) return
    this.#isStopping = true
    out.effect(this.#options.onDuplicate(reason))
  }
}
