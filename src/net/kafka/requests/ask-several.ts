/** The shape of requests that concern several actors: each is asked one question, and the client answered when all of them have. */
import type { ActorId } from '../../../base/domain/ids.ts'
import type { Reply } from '../../../runtime/actor.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import type { ActorRequest } from '../../gateway/actor-request.ts'

export interface Addressed {
  readonly target: ActorId
  readonly body: ActorRequest
}

/** @param respond  makes the response from the replies, in the order of the questions; any of them may be `undeliverable` */
export function askSeveral (
  exchange: Exchange,
  context: RequestContext,
  requests: readonly Addressed[],
  deadlineMs: number,
  respond: (replies: readonly Reply[]) => unknown
): void {
  const replies: Reply[] = []
  // One more than are asked, until all are: an answer may come at once.
  let open = requests.length + 1
  const settle = (): void => {
    if (--open > 0) return
    exchange.work = undefined
    exchange.respond(respond(replies))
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
