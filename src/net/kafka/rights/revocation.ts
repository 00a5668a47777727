/**
 * Applies a change of the ACLs to what open connections were allowed before it. It ends the fetch sessions and long
 * polls that have lost a right, and leaves the others alone.
 */
import { Operation, ResourceType } from '../../../domain/acl.ts'
import type { RequestContext } from '../request-context.ts'
import type { Exchange, Session } from '../session.ts'
import { type Denial, type NamedTopic, type Need, needs, rightsOf, topic, transaction } from './needs.ts'
import { deniedTopic, type RequestedTopic } from './partition-rows.ts'
import { notFetched } from './record-rules.ts'

const reads = needs(Operation.Read, topic)
const writesAsGroup = needs(Operation.Write, transaction)

/** The APIs that wait, with what each of their topics needs and the fields of a denied partition. */
const longPolls: Readonly<Record<string, { readonly need: Need<NamedTopic>, readonly fields?: object }>> = {
  fetch: { need: reads, fields: notFetched },
  halfCheck: { need: needs(Operation.Write, topic), fields: {} },
  // The job queue's leader checks the jobs of the response itself.
  jobReserve: { need: reads }
}

/** A burst of changes must not amend one response again and again. */
const interrupted = new WeakSet<Exchange>()

export function reviewSessions (sessions: Iterable<Session>, context: RequestContext): void {
  for (const session of sessions) {
    if (rightsOf(context).isSuperUser(session.caller)) continue
    // The client's next fetch finds no session, so it names all its partitions again.
    if (!mayKeepFetchSession(session, context)) session.fetchSession = undefined
    for (const exchange of session.exchanges()) review(exchange, context)
  }
}

function mayKeepFetchSession ({ fetchSession, caller }: Session, context: RequestContext): boolean {
  const names = new Set(fetchSession?.targets().map(one => one.topic || context.metadata.byId(one.topicId)?.name))
  return names.values().every(name =>
    name !== undefined && rightsOf(context).allows(caller, 'fetch', Operation.Read, ResourceType.Topic, name)
  )
}

/** Ends a long poll that has lost a right, and checks the topics of its response. */
function review (exchange: Exchange, context: RequestContext): void {
  const { work, api, done } = exchange
  if (work?.polled === undefined || done || interrupted.has(exchange)) return
  const { need, fields } = longPolls[api.name]!
  const { topics, producerGroup } = work.polled()
  const denialOf = (one: NamedTopic): Denial | undefined =>
    need(exchange, one, context) ??
      (producerGroup === undefined ? undefined : writesAsGroup(exchange, { transactionalId: producerGroup }, context))
  if (!topics.some(denialOf)) return
  interrupted.add(exchange)
  if (fields !== undefined) {
    exchange.amend((response: { readonly topics: readonly RequestedTopic[] }) => ({
      ...response,
      topics: response.topics.map(row => {
        const denial = denialOf(row)
        return denial === undefined ? row : deniedTopic(row, denial, fields)
      })
    }))
  }
  work.interrupt!()
}
