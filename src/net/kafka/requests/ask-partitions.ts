/** A helper for request handlers that ask each partition and combine the replies. It is not for hot paths. */
import { noActor } from '../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { zeroUuid } from '../../../protocol/schema.ts'
import { noPartition, openPartition, seemsEmpty } from '../../gateway/metadata-cache.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import type { Requester } from '../../gateway/requests-in-flight.ts'
import type { ActorId } from '../../../base/ids.ts'
import { type BodyOf, isUndeliverable, type ReplyOf, type RequestKind } from '../../gateway/actor-request.ts'
import { distinctBy, mergedBy } from './distinct.ts'
import { undeliverableCode } from './undeliverable.ts'

const deadlineMs = 30_000

export interface PartitionRequests<
  Requested extends { readonly index: number },
  PartitionResult extends { errorCode: number },
  Kind extends RequestKind
> {
  /** The requested topics. A topic with an empty name is identified by its id. */
  readonly topics: ReadonlyArray<
    { readonly name: string, readonly topicId?: string, readonly partitions: readonly Requested[] }
  >
  request(requested: Requested): BodyOf<Kind>
  /** Validates the request for one partition before anything is sent. Returns an error code, or 0 if it is valid. */
  problem?(requested: Requested): number
  /** Returns a partition's initial result. Its `errorCode` is set if the partition gives no reply. */
  emptyResult(requested: Requested): PartitionResult
  /** Fills in a result that makes an internal topic's partition look empty. By default the result is an error. */
  ofEmpty?(requested: Requested, result: PartitionResult): void
  /** Fills in the result from a reply, and calls `done` now or later. */
  onReply(reply: ReplyOf<Kind>, result: PartitionResult, done: () => void, actor: ActorId): void
  /** Builds the response; `{ topics }` by default. */
  respond?(topics: ReadonlyArray<{ readonly name: string, readonly partitions: readonly PartitionResult[] }>): unknown
}

/**
 * Sends one request to each distinct partition, and builds the response from `[{ name, topicId, partitions }]` in
 * request order.
 */
export function askPartitions<
  Requested extends { readonly index: number },
  PartitionResult extends { errorCode: number },
  Kind extends RequestKind
> (
  exchange: Exchange,
  context: RequestContext,
  requests: PartitionRequests<Requested, PartitionResult, Kind>
): void {
  const requested = mergedBy(
    requests.topics,
    ({ name, topicId = zeroUuid }) => name === '' ? `/${topicId}` : name,
    same => ({ ...same[0]!, partitions: same.flatMap(({ partitions }) => partitions) })
  )
    .map(({ name, topicId = zeroUuid, partitions }) => ({
      name,
      topicId,
      partitions: distinctBy(partitions, ({ index }) => index)
    }))
  const results: PartitionResult[] = []
  const actors: ActorId[] = []
  let open = 1
  const settle = (): void => {
    if (--open > 0) return
    let next = 0
    const topics = requested.map(({ name, topicId, partitions }) => {
      const start = next
      next += partitions.length
      return { name, topicId, partitions: results.slice(start, next) }
    })
    exchange.respond(requests.respond?.(topics) ?? { topics })
  }
  const requester: Requester = {
    handleResponse: (part, reply) => {
      const result = results[part]!
      if (!isUndeliverable(reply)) return requests.onReply(reply as ReplyOf<Kind>, result, settle, actors[part]!)
      result.errorCode = undeliverableCode(reply)
      settle()
    }
  }
  const correlations: number[] = []
  exchange.work = {
    abandoned: () => {
      for (const correlation of correlations) context.gateway.forget(correlation)
    },
    release: () => {}
  }
  for (const { name, topicId, partitions } of requested) {
    const image = context.metadata.find(name, topicId)
    for (const one of partitions) {
      const result = requests.emptyResult(one)
      const part = results.push(result) - 1
      const target = openPartition(image, one.index)
      const problem = requests.problem?.(one) ?? ErrorCode.NONE
      if (problem !== ErrorCode.NONE) result.errorCode = problem
      else if (requests.ofEmpty !== undefined && seemsEmpty(image, one.index)) requests.ofEmpty(one, result)
      else if (target === undefined) result.errorCode = noPartition(image, name === '' && topicId !== zeroUuid)
      else if (target.actor === noActor) result.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
      else {
        open++
        actors[part] = target.actor
        correlations.push(
          context.gateway.request(requester, part, target.actor, requests.request(one), 0, deadlineMs)
        )
      }
    }
  }
  settle()
}
