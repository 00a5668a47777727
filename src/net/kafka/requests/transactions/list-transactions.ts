/** ListTransactions. A broker lists only the transactions that it coordinates, and clients ask every broker. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { Pattern } from '../../../../base/text/pattern.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { listTransactions } from '../../../../protocol/apis/list-transactions.ts'
import type { Exchange } from '../../session.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { collectReplies } from '../ask-several.ts'

type Response = ResponseOf<typeof listTransactions>

/** A coordinator that has not replied within this time is considered gone. */
const deadlineMs = 30_000
/** Matching ids against the pattern pauses regularly for this long, so that the thread can serve other requests. */
const pauseMs = 1
/** The request fails with INVALID_REGULAR_EXPRESSION if matching the ids is not done after this many time slices. */
const slicesMax = 5000

const states = ['Empty', 'Ongoing', 'PrepareCommit', 'PrepareAbort', 'CompleteCommit', 'CompleteAbort']

export const handleListTransactions: Handler<'listTransactions'> = (exchange, request, context) => {
  const { statesFilter, producerIdsFilter, durationFilterMs: openForMs } = request
  const source = request.transactionalIdPattern ?? ''
  const pattern = source === '' ? undefined : Pattern.compile(source)
  if (source !== '' && pattern === undefined) {
    exchange.respond(invalidPattern)
    return true
  }
  const unknownStates = statesFilter.filter(state => !states.includes(state))
  const known = states.filter(state => statesFilter.includes(state))
  // A filter with only unknown states matches nothing.
  const isEmpty = known.length === 0 && unknownStates.length > 0
  // If each thread has its own port, admin tools see the threads as brokers and query them all. Return an empty list on
  // those ports, so that no transaction is shown twice.
  const targets = isEmpty || exchange.session.thread !== undefined ? [] : context.gateway.transactions.here()
  const requests = targets.map(target => ({
    target,
    body: { kind: 'list-transactions', states: known, openForMs } as const
  }))
  collectReplies(exchange, context, requests, deadlineMs, replies => {
    const listed = replies.filter(reply => reply.kind !== 'undeliverable')
    const errorCode = listed.length < replies.length ? ErrorCode.COORDINATOR_NOT_AVAILABLE : ErrorCode.NONE
    // This filter can be long, so it is not sent to each coordinator.
    const wanted = new Set(producerIdsFilter)
    const transactions = listed.flatMap(({ transactions }) => transactions)
      .filter(({ producerId }) => wanted.size === 0 || wanted.has(producerId))
    const response = { errorCode, unknownStates, transactions }
    if (pattern === undefined) exchange.respond(response satisfies Response)
    else respondWithMatches(exchange, context, pattern, response)
  })
  return true
}

const invalidPattern: Response = { errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION, transactions: [] }

/** Responds with the transactions whose ids match. It pauses regularly, so that matching cannot stall the thread. */
function respondWithMatches (
  exchange: Exchange,
  { gateway }: RequestContext,
  pattern: Pattern,
  response: Response
): void {
  const matching = pattern.filter(response.transactions, ({ transactionalId }) => transactionalId)
  let slices = 0
  const timeUp = (): void => {
    const { done, value } = matching.next()
    if (done === true) exchange.respond({ ...response, transactions: value } satisfies Response)
    else if (++slices === slicesMax || exchange.session.connection.closed) exchange.respond(invalidPattern)
    else gateway.onTimer(pauseMs, { timeUp })
  }
  timeUp()
}
