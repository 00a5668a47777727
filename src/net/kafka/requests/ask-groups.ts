/** How requests reach the coordinators of groups on this broker. A client that asks about a group of another broker is told to look again. */
import { type MetadataRead, noActor } from '../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { Reply, Undeliverable } from '../../../runtime/actor.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import type { ActorRequest } from '../../gateway/actor-request.ts'
import { askOne } from './ask-one.ts'
import { type Addressed, askSeveral } from './ask-several.ts'
import { undeliverableCode } from './undeliverable.ts'

/** A coordinator that has not answered an ordinary question by then is gone. */
export const groupDeadlineMs = 30_000

/** Errors that a client of the group APIs understands as "look for the coordinator again". */
function coordinatorError (errorCode: number): number {
  return errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER
    ? ErrorCode.NOT_COORDINATOR
    : ErrorCode.COORDINATOR_NOT_AVAILABLE
}

/** The controller answers when this thread knows all topics that there are at this moment, or when it cannot find that out: then what is known here must do. */
const metadataRead = ({ gateway }: RequestContext): Addressed => ({
  target: gateway.controller,
  body: { kind: 'read-metadata', timeoutMs: 0 }
})

/** As {@link askOne}, of whoever runs a group here. @param readsMetadata  the answer depends on what topics there are, see {@link metadataRead} */
export function askGroup<R extends Reply, Response> (
  exchange: Exchange,
  context: RequestContext,
  body: ActorRequest & { readonly groupId: string },
  deadlineMs: number,
  failed: (errorCode: number) => Response,
  succeeded: (reply: R) => Response,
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
  askSeveral(exchange, context, [{ target, body }, metadataRead(context)], deadlineMs, ([reply]) => {
    context.metadata.currentAtMs = exchange.startedAt
    return reply!.kind === 'undeliverable'
      ? failed(coordinatorError(undeliverableCode(reply as Undeliverable)))
      : succeeded(reply as R)
  })
}

export interface GroupRequests<
  Requested extends { readonly groupId: string },
  Row extends { readonly groupId: string }
> {
  /** Each group once. */
  readonly groups: readonly Requested[]
  /** What one coordinator is asked about those that it runs. */
  request(groups: readonly Requested[]): ActorRequest
  rows(reply: Reply): readonly Row[]
  /** The row of a group of which nobody here said anything. */
  rejected(group: Requested, errorCode: number): Row
  /** See {@link metadataRead}. */
  readonly readsMetadata?: boolean
  /**
   * Makes the response, with a row for each group in the order of the request.
   *
   * @param isCurrent  the metadata were read, and are not older than the request
   */
  respond(rows: readonly Row[], isCurrent: boolean): unknown
}

/** Asks about several groups: each coordinator once, about all that it runs. */
export function askGroups<Requested extends { readonly groupId: string }, Row extends { readonly groupId: string }> (
  exchange: Exchange,
  context: RequestContext,
  { groups, request, rows, rejected, readsMetadata = false, respond }: GroupRequests<Requested, Row>
): void {
  const requested = [...Map.groupBy(groups, ({ groupId }) => context.gateway.coordinators.actorOf(groupId))].filter((
    [target]
  ) => target !== noActor)
  const requests: Addressed[] = requested.map(([target, groups]) => ({ target, body: request(groups) }))
  if (readsMetadata && requested.length > 0) requests.push(metadataRead(context))
  askSeveral(exchange, context, requests, groupDeadlineMs, replies => {
    const rowsById = new Map<string, Row>()
    for (const [part, reply] of replies.slice(0, requested.length).entries()) {
      const returned = reply.kind === 'undeliverable'
        ? requested[part]![1].map(group => rejected(group, coordinatorError(undeliverableCode(reply as Undeliverable))))
        : rows(reply)
      for (const row of returned) rowsById.set(row.groupId, row)
    }
    const read = replies[requested.length]
    const isCurrent = read?.kind === 'metadata-read' && (read as MetadataRead).errorCode === ErrorCode.NONE
    return respond(
      groups.map(group => rowsById.get(group.groupId) ?? rejected(group, ErrorCode.NOT_COORDINATOR)),
      isCurrent
    )
  })
}
