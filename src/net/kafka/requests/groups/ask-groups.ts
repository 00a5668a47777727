/** Routes requests to the group coordinators on this broker. A group on another broker gets NOT_COORDINATOR. */
import { type MetadataRead, noActor } from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Exchange } from '../../session.ts'
import type { RequestContext } from '../../request-context.ts'
import { type BodyOf, isUndeliverable, type ReplyOf, type RequestKind } from '../../../gateway/actor-request.ts'
import { askOne } from '../ask-one.ts'
import { type Addressed, askSeveral } from '../ask-several.ts'
import { undeliverableCode } from '../undeliverable.ts'

/** A coordinator that has not replied to an ordinary request within this time is considered gone. */
export const groupDeadlineMs = 30_000

/** Maps an error to one that makes a client look up the coordinator again. */
export function coordinatorError (errorCode: number): number {
  return errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER
    ? ErrorCode.NOT_COORDINATOR
    : ErrorCode.COORDINATOR_NOT_AVAILABLE
}

/**
 * Builds a request that refreshes this thread's metadata. The controller replies once the thread knows all current
 * topics, or with an error if it cannot confirm that. After an error, the handler uses the possibly stale metadata.
 */
const metadataRead = ({ gateway }: RequestContext): Addressed<'read-metadata'> => ({
  target: gateway.controller,
  body: { kind: 'read-metadata', timeoutMs: 0 }
})

/**
 * Sends a request to the group's coordinator on this broker, and responds to the client when the reply arrives.
 * @param readsMetadata  whether the response depends on which topics exist; see {@link metadataRead}
 */
export function askGroup<Kind extends RequestKind, Response> (
  exchange: Exchange,
  context: RequestContext,
  body: BodyOf<Kind> & { readonly groupId: string },
  deadlineMs: number,
  failed: (errorCode: number) => Response,
  succeeded: (reply: ReplyOf<Kind>) => Response,
  readsMetadata = false
): void {
  const target = context.gateway.coordinators.actorOf(body.groupId)
  if (target === noActor) return exchange.respond(failed(ErrorCode.NOT_COORDINATOR))
  if (!readsMetadata) {
    return askOne(
      exchange,
      context,
      target,
      body,
      deadlineMs,
      errorCode => failed(coordinatorError(errorCode)),
      succeeded
    )
  }
  const requests = [{ target, body }, metadataRead(context)]
  askSeveral<Kind | 'read-metadata'>(exchange, context, requests, deadlineMs, ([reply]) => {
    context.metadata.currentAtMs = exchange.startedAt
    return isUndeliverable(reply!)
      ? failed(coordinatorError(undeliverableCode(reply)))
      : succeeded(reply as ReplyOf<Kind>)
  })
}

export interface GroupRequests<
  Requested extends { readonly groupId: string },
  Entry extends { readonly groupId: string },
  Kind extends RequestKind
> {
  /** The requested groups, without duplicates. */
  readonly groups: readonly Requested[]
  /** Builds the request to one coordinator for its groups. */
  request(groups: readonly Requested[]): BodyOf<Kind>
  entries(reply: ReplyOf<Kind>): readonly Entry[]
  /** Builds a group's error result. Used when no coordinator on this broker has answered for the group. */
  rejected(group: Requested, errorCode: number): Entry
  /** Whether this thread's metadata is refreshed before the response is built; see {@link metadataRead}. */
  readonly readsMetadata?: boolean
  /**
   * Builds the response. `entries` holds one result per group, in request order.
   *
   * @param isCurrent  whether the metadata was read and is at least as recent as the request
   */
  respond(entries: readonly Entry[], isCurrent: boolean): unknown
}

/** Queries several groups, with one request to each coordinator. */
export function askGroups<
  Requested extends { readonly groupId: string },
  Entry extends { readonly groupId: string },
  Kind extends RequestKind
> (
  exchange: Exchange,
  context: RequestContext,
  { groups, request, entries, rejected, readsMetadata = false, respond }: GroupRequests<Requested, Entry, Kind>
): void {
  const requested = [...Map.groupBy(groups, ({ groupId }) => context.gateway.coordinators.actorOf(groupId))].filter((
    [target]
  ) => target !== noActor)
  const requests: Array<Addressed<Kind | 'read-metadata'>> = requested.map(([target, groups]) => ({
    target,
    body: request(groups)
  }))
  if (readsMetadata && requested.length > 0) requests.push(metadataRead(context))
  askSeveral(exchange, context, requests, groupDeadlineMs, replies => {
    const entriesById = new Map<string, Entry>()
    for (const [part, reply] of replies.slice(0, requested.length).entries()) {
      const returned = isUndeliverable(reply)
        ? requested[part]![1].map(group => rejected(group, coordinatorError(undeliverableCode(reply))))
        : entries(reply as ReplyOf<Kind>)
      for (const entry of returned) entriesById.set(entry.groupId, entry)
    }
    const read = replies[requested.length]
    const isCurrent = read?.kind === 'metadata-read' && (read as MetadataRead).errorCode === ErrorCode.NONE
    return respond(
      groups.map(group => entriesById.get(group.groupId) ?? rejected(group, ErrorCode.NOT_COORDINATOR)),
      isCurrent
    )
  })
}
