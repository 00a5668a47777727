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
  question: { kind: 'read-metadata', timeoutMs: 0 }
})

/** As {@link askOne}, of whoever runs a group here. @param readsMetadata  the answer depends on what topics there are, see {@link metadataRead} */
export function askGroup<R extends Reply, Response> (
  exchange: Exchange,
  context: RequestContext,
  question: ActorRequest & { readonly groupId: string },
  deadlineMs: number,
  failed: (errorCode: number) => Response,
  succeeded: (reply: R) => Response,
  readsMetadata = false
): void {
  const target = context.gateway.coordinators.actorOf(question.groupId)
  if (target === noActor) return exchange.answer(failed(ErrorCode.NOT_COORDINATOR))
  if (!readsMetadata) {
    return askOne(
      exchange,
      context,
      target,
      question,
      deadlineMs,
      errorCode => failed(coordinatorError(errorCode)),
      succeeded
    )
  }
  askSeveral(exchange, context, [{ target, question }, metadataRead(context)], deadlineMs, ([reply]) => {
    context.metadata.currentAtMs = exchange.startedAt
    return reply!.kind === 'undeliverable'
      ? failed(coordinatorError(undeliverableCode(reply as Undeliverable)))
      : succeeded(reply as R)
  })
}

export interface GroupQuestions<Asked extends { readonly groupId: string }, Row extends { readonly groupId: string }> {
  /** Each group once. */
  readonly groups: readonly Asked[]
  /** What one coordinator is asked about those that it runs. */
  question(groups: readonly Asked[]): ActorRequest
  rows(reply: Reply): readonly Row[]
  /** The row of a group of which nobody here said anything. */
  refused(group: Asked, errorCode: number): Row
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
export function askGroups<Asked extends { readonly groupId: string }, Row extends { readonly groupId: string }> (
  exchange: Exchange,
  context: RequestContext,
  { groups, question, rows, refused, readsMetadata = false, respond }: GroupQuestions<Asked, Row>
): void {
  const asked = [...Map.groupBy(groups, ({ groupId }) => context.gateway.coordinators.actorOf(groupId))].filter((
    [target]
  ) => target !== noActor)
  const questions: Addressed[] = asked.map(([target, groups]) => ({ target, question: question(groups) }))
  if (readsMetadata && asked.length > 0) questions.push(metadataRead(context))
  askSeveral(exchange, context, questions, groupDeadlineMs, replies => {
    const said = new Map<string, Row>()
    for (const [part, reply] of replies.slice(0, asked.length).entries()) {
      const told = reply.kind === 'undeliverable'
        ? asked[part]![1].map(group => refused(group, coordinatorError(undeliverableCode(reply as Undeliverable))))
        : rows(reply)
      for (const row of told) said.set(row.groupId, row)
    }
    const read = replies[asked.length]
    const isCurrent = read?.kind === 'metadata-read' && (read as MetadataRead).errorCode === ErrorCode.NONE
    return respond(groups.map(group => said.get(group.groupId) ?? refused(group, ErrorCode.NOT_COORDINATOR)), isCurrent)
  })
}
