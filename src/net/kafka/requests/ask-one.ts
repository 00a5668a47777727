/** The pattern of most handlers off the hot path: one request to one actor, then one response to the client. */
import type { ActorId } from '../../../base/ids.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import {
  type AnswerTo,
  type BodyOf,
  isUndeliverable,
  type ReplyOf,
  type RequestKind
} from '../../gateway/actor-request.ts'
import { undeliverableCode } from './undeliverable.ts'

/**
 * Sends a request to the actor `target`, and responds to the client when the reply arrives.
 *
 * @param failed     builds the response from a Kafka error code, if no reply came
 * @param succeeded  builds the response from the reply
 */
export function askOne<Kind extends RequestKind, Response> (
  exchange: Exchange,
  context: RequestContext,
  target: ActorId,
  body: BodyOf<Kind>,
  deadlineMs: number,
  failed: (errorCode: number) => Response,
  succeeded: (reply: ReplyOf<Kind>) => Response
): void {
  callForClient(exchange, context, target, body, deadlineMs, reply => {
    exchange.respond(isUndeliverable(reply) ? failed(undeliverableCode(reply)) : succeeded(reply))
  })
}

/**
 * Sends one request to an actor on behalf of a client. If the client disconnects, the gateway stops tracking the
 * request, because the number of requests in flight is limited and a JoinGroup may wait for minutes.
 */
export function callForClient<Kind extends RequestKind> (
  exchange: Exchange,
  { gateway }: RequestContext,
  target: ActorId,
  request: BodyOf<Kind>,
  deadlineMs: number,
  callback: (reply: AnswerTo<Kind>) => void
): void {
  let correlation = 0
  exchange.work = { abandoned: () => gateway.forget(correlation), release: () => {} }
  correlation = gateway.call(target, request, deadlineMs, reply => {
    exchange.work = undefined
    callback(reply)
  })
}
