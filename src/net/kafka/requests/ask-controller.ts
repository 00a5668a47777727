/**
 * Sends requests that change the cluster to the local controller, which forwards them to the active controller. Clients
 * may therefore send them to any broker.
 */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Undeliverable } from '../../../runtime/actor.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import { type BodyOf, isUndeliverable, type ReplyOf, type RequestKind } from '../../gateway/actor-request.ts'
import { callForClient } from './ask-one.ts'

const timeoutMsMax = 120_000
/** Extra time to wait for the controller after the client's timeout, before treating it as unreachable. */
const graceMs = 5000

/** Clamps a client's timeout to the supported range. */
export const clientTimeoutMs = (timeoutMs: number): number => Math.min(Math.max(0, timeoutMs), timeoutMsMax)

export const controllerDeadlineMs = (timeoutMs: number): number => clientTimeoutMs(timeoutMs) + graceMs

/**
 * Sends a request to the controller, and responds to the client when the reply arrives.
 *
 * @param failed     builds the response from a retriable error and its message, if no reply came
 * @param succeeded  builds the response from the reply
 */
export function askController<Kind extends RequestKind, Response> (
  exchange: Exchange,
  context: RequestContext,
  body: BodyOf<Kind>,
  deadlineMs: number,
  failed: (errorCode: number, errorMessage: string) => Response,
  succeeded: (reply: ReplyOf<Kind>) => Response
): void {
  callForClient(exchange, context, context.gateway.controller, body, deadlineMs, reply => {
    exchange.respond(isUndeliverable(reply) ? failed(...rejection(reply)) : succeeded(reply))
  })
}

function rejection ({ reason }: Undeliverable): [errorCode: number, errorMessage: string] {
  return reason === 'expired'
    ? [ErrorCode.REQUEST_TIMED_OUT, 'the request to the controller timed out']
    : [ErrorCode.NOT_CONTROLLER, 'the controller is not available']
}
