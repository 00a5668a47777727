/** Applies a change of the ACLs to what open connections were allowed before it: fetch sessions and long polls. */
import type { RequestContext } from '../request-context.ts'
import type { Exchange, Session } from '../session.ts'
import { rightsOf } from './needs.ts'
import { deniedTopic, type RequestedTopic } from './partition-rows.ts'
import { longPolls } from './record-rules.ts'

/** A burst of changes must not amend one response again and again. */
const interrupted = new WeakSet<Exchange>()

export function reviewSessions (sessions: Iterable<Session>, context: RequestContext): void {
  for (const session of sessions) {
    if (rightsOf(context).isSuperUser(session.caller)) continue
    // The client's next fetch finds no session, so it names all its partitions again.
    session.fetchSession = undefined
    for (const exchange of session.exchanges()) interrupt(exchange, context)
  }
}

/** Ends a long poll, and checks the topics of its response. A client that is still allowed simply polls again. */
function interrupt (exchange: Exchange, context: RequestContext): void {
  // The job queue's leader checks the jobs of a reserve itself.
  if (exchange.api.name === 'jobReserve') return exchange.work?.interrupt?.()
  const poll = longPolls[exchange.api.name]
  if (poll === undefined || exchange.done || interrupted.has(exchange)) return
  interrupted.add(exchange)
  exchange.amend((response: { readonly topics: readonly RequestedTopic[] }) => ({
    ...response,
    topics: response.topics.map(row => {
      const denial = poll.need(exchange, row, context)
      return denial === undefined ? row : deniedTopic(row, denial, poll.fields)
    })
  }))
  exchange.work?.interrupt?.()
}
