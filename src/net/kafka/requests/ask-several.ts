/** Helpers for request handlers that ask several actors, and respond to the client once all have replied. */
import type { ActorId } from '../../../base/ids.ts'
import type { Reply } from '../../../runtime/actor.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import type { AnswerTo, BodyOf, RequestKind } from '../../gateway/actor-request.ts'

export interface Addressed<Kind extends RequestKind> {
  readonly target: ActorId
  readonly body: BodyOf<Kind>
}

export interface ReplyHooks<Kind extends RequestKind> {
  /** Returns what is kept of a reply, whose bytes are valid only during this call. */
  readonly kept: (reply: AnswerTo<Kind>) => AnswerTo<Kind>
  /** Called if the client leaves before all actors have replied. */
  readonly abandoned: () => void
}

/** @param respond  builds the response from the replies, in request order; any reply may be `undeliverable` */
export function askSeveral<Kind extends RequestKind> (
  exchange: Exchange,
  context: RequestContext,
  requests: ReadonlyArray<Addressed<Kind>>,
  deadlineMs: number,
  respond: (replies: ReadonlyArray<AnswerTo<Kind>>) => unknown
): void {
  collectReplies(exchange, context, requests, deadlineMs, replies => exchange.respond(respond(replies)))
}

/** Sends each request to its actor, and calls `collected` with all replies. The caller responds to the client. */
export function collectReplies<Kind extends RequestKind> (
  exchange: Exchange,
  context: RequestContext,
  requests: ReadonlyArray<Addressed<Kind>>,
  deadlineMs: number,
  collected: (replies: ReadonlyArray<AnswerTo<Kind>>) => void,
  hooks?: ReplyHooks<Kind>
): void {
  const replies: Array<AnswerTo<Kind>> = []
  // Count one extra until all requests are sent, so that synchronous replies cannot complete the response early.
  let open = requests.length + 1
  const settle = (): void => {
    if (--open > 0) return
    exchange.work = undefined
    collected(replies)
  }
  const requester = {
    handleResponse: (part: number, reply: Reply): void => {
      replies[part] = hooks?.kept(reply as AnswerTo<Kind>) ?? reply as AnswerTo<Kind>
      settle()
    }
  }
  const correlations: number[] = []
  exchange.work = {
    abandoned: () => {
      for (const correlation of correlations) context.gateway.forget(correlation)
      hooks?.abandoned()
    },
    release: () => {}
  }
  for (const [part, { target, body }] of requests.entries()) {
    correlations.push(context.gateway.request(requester, part, target, { ...body }, 0, deadlineMs))
  }
  settle()
}
