/**
 * Holds the replies to create requests until this broker knows a leader for each new partition, so that clients can be
 * told where to write. The partitions already exist, so a timeout only ends the wait and undoes nothing.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { TopicId } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { ActiveRequest, Respond, PlainReply } from './replies.ts'
import type { MetadataState } from './metadata/state.ts'
import type { CreateExpired } from './messages.ts'

/** Further creations get NOT_CONTROLLER, which clients retry. */
const creationsMax = 10_000

interface Creation {
  /** The topics that still have a partition without a leader. */
  readonly waiting: Set<TopicId>
  /** @param late  the topics that still lacked a leader at the timeout */
  readonly done: (late: ReadonlySet<TopicId>, out: Outbox) => void
}

export class Creations {
  readonly #open = new Map<number, Creation>()
  #next = 1

  get count (): number {
    return this.#open.size
  }

  add (creation: Creation, waitMs: number, out: Outbox): void {
    if (creation.waiting.size === 0 || this.#open.size >= creationsMax) {
      creation.done(creation.waiting, out)
      return
    }
    const number = this.#next++
    this.#open.set(number, creation)
    out.timer<CreateExpired>(waitMs, { kind: 'create-expired', creation: number })
  }

  /** Called when all partitions of the topic have leaders, or the topic was deleted. */
  settled (topicId: TopicId, out: Outbox): void {
    for (const [number, { waiting }] of this.#open) {
      if (waiting.delete(topicId) && waiting.size === 0) this.expire(number, out)
    }
  }

  /** Stops waiting for leaders and replies to the create request, unless it has been answered already. */
  expire (number: number, out: Outbox): void {
    const creation = this.#open.get(number)
    if (creation === undefined) return
    this.#open.delete(number)
    creation.done(creation.waiting, out)
  }
}

export interface AwaitLeaders {
  readonly creations: Creations
  /** The metadata that this broker has replayed. */
  readonly state: MetadataState
  readonly isLed: (id: TopicId) => boolean
  readonly startedAt: number
  readonly now: () => number
}

/**
 * Wraps `respond` so that the reply to a create request waits until this broker knows the leaders of the new
 * partitions. Returns `respond` itself for other requests.
 */
export function awaitLeaders (
  request: ActiveRequest,
  respond: Respond,
  { creations, state, isLed, startedAt, now }: AwaitLeaders
): Respond {
  if (!creates(request)) return respond
  return (reply, out) => {
    const waiting = new Set(createdBy(reply, state).filter(id => !isLed(id)))
    const waitMs = Math.max(0, startedAt + request.timeoutMs - now())
    creations.add(
      { waiting, done: (late, out) => respond(late.size === 0 ? reply : lateReply(reply, late), out) },
      waitMs,
      out
    )
  }
}

function creates (
  request: ActiveRequest
): request is Extract<ActiveRequest, { kind: 'create-topics' | 'create-internal-topic' | 'create-partitions' }> {
  switch (request.kind) {
    case 'create-internal-topic':
      return true
    case 'create-topics':
    case 'create-partitions':
      return !request.validateOnly
    default:
      return false
  }
}

function createdBy (reply: PlainReply, state: MetadataState): TopicId[] {
  if (reply.kind === 'topics-created') {
    return reply.results.filter(({ errorCode }) => errorCode === ErrorCode.NONE).map(({ id }) => id)
  }
  if (reply.kind !== 'partitions-created') return []
  return reply.results.filter(({ errorCode }) => errorCode === ErrorCode.NONE).flatMap(({ name }) =>
    state.topicByName(name)?.id ?? []
  )
}

/**
 * Marks new topics that still lack leaders as timed out. A reply to CreatePartitions is left unchanged, because the
 * partitions without a leader may be ones that the topic already had.
 */
function lateReply (reply: PlainReply, late: ReadonlySet<TopicId>): PlainReply {
  if (reply.kind !== 'topics-created') return reply
  return {
    ...reply,
    results: reply.results.map(result =>
      late.has(result.id)
        ? {
          ...result,
          errorCode: ErrorCode.REQUEST_TIMED_OUT,
          errorMessage: 'the topic is created; its partitions have no leaders yet'
        }
        : result
    )
  }
}
