/** Helpers for request handlers that ask several actors, and respond to the client once all have replied. */
import type { ActorId } from '../../../base/ids.ts'
import type { Reply } from '../../../runtime/actor.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import type { ActorRequest } from '../../gateway/actor-request.ts'

export interface Addressed {
  readonly target: ActorId
  readonly body: ActorRequest
}

/** @param respond  builds the response from the replies, in request order; any reply may be `undeliverable` */
export function askSeveral (
  exchange: Exchange,
  context: RequestContext,
  requests: readonly Addressed[],
  deadlineMs: number,
  respond: (replies: readonly Reply[]) => unknown
): void {
  collectReplies(exchange, context, requests, deadlineMs, replies => exchange.respond(respond(replies)))
}

/** Sends each request to its actor, and calls `collected` with all replies. The caller responds to the client. */
export function collectReplies (
  exchange: Exchange,
  context: RequestContext,
  requests: readonly Addressed[],
  deadlineMs: number,
  collected: (replies: readonly Reply[]) => void
): void {
  const replies: Reply[] = []
  // Count one extra until all requests are sent, so that synchronous replies cannot complete the response early.
  let open = requests.length + 1
  const settle = (): void => {
    if (--open > 0) return
    exchange.work = undefined
    collected(replies)
  }
  const requester = {
    handleResponse: (part: number, reply: Reply): void => {
      replies[part] = reply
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
  for (const [part, { target, body }] of requests.entries()) {
    correlations.push(context.gateway.request(requester, part, target, body, 0, deadlineMs))
  }
  settle()
}
