/** The shape of most requests off the hot path: one question to one actor, one answer to the client. */
import type { ActorId } from '../../../base/domain/ids.ts'
import type { Reply, Undeliverable } from '../../../runtime/actor.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import type { ActorRequest } from '../../gateway/actor-request.ts'
import { undeliverableCode } from './undeliverable.ts'

/**
 * Asks `target` and answers the exchange with what it says.
 *
 * @param failed     makes the response when the actor gave no answer, from Kafka's error code for that
 * @param succeeded  makes the response from the answer
 */
export function askOne<R extends Reply, Response> (
  exchange: Exchange,
  context: RequestContext,
  target: ActorId,
  body: ActorRequest,
  deadlineMs: number,
  failed: (errorCode: number) => Response,
  succeeded: (reply: R) => Response
): void {
  callForClient(exchange, context, target, body, deadlineMs, reply => {
    exchange.respond(
      reply.kind === 'undeliverable' ? failed(undeliverableCode(reply as Undeliverable)) : succeeded(reply as R)
    )
  })
}

/**
 * Sends one request for an exchange. If the client leaves, the request is forgotten: others need its slot, and a join
 * may wait for minutes.
 */
export function callForClient (
  exchange: Exchange,
  { gateway }: RequestContext,
  target: ActorId,
  request: ActorRequest,
  deadlineMs: number,
  callback: (reply: Reply) => void
): void {
  let correlation = 0
  exchange.work = { abandoned: () => gateway.forget(correlation), release: () => {} }
  correlation = gateway.call(target, request, deadlineMs, reply => {
    exchange.work = undefined
    callback(reply)
  })
}
