/**
 * Rechecks open connections after the ACLs have changed. It ends the fetch sessions and long polls whose client has
 * lost a right that they need, and leaves the others alone.
 */
import { Operation, ResourceType } from '../../../protocol/domain/acl.ts'
import type { RequestContext } from '../request-context.ts'
import type { Exchange, Session } from '../session.ts'
import { type Denial, group, type NamedTopic, type Need, needs, rightsOf, topic, transaction } from './needs.ts'
import { deniedTopic, type RequestedTopic } from './partition-entries.ts'
import { notFetched } from './record-rules.ts'

const reads = needs(Operation.Read, topic)
const readsGroup = needs(Operation.Read, group)
const writesAsGroup = needs(Operation.Write, transaction)

/** The long-polling APIs, with the right that their topics need and the response fields of a denied partition. */
const longPolls: Readonly<Record<string, { readonly need: Need<NamedTopic>, readonly fields?: object }>> = {
  fetch: { need: reads, fields: notFetched },
  halfCheck: { need: needs(Operation.Write, topic), fields: {} },
  // No `fields` are needed, because the job queue's leader itself checks the rights on the jobs that it returns.
  jobReserve: { need: reads },
  // An interrupted share fetch gives back its records. The client's next fetch gets the error.
  shareFetch: { need: reads }
}

/** The long polls that were already ended, so that a burst of ACL changes does not rewrite a response repeatedly. */
const interrupted = new WeakSet<Exchange>()

export function reviewSessions (sessions: Iterable<Session>, context: RequestContext): void {
  for (const session of sessions) {
    if (rightsOf(context).isSuperUser(session.caller)) continue
    // A fetch session lets a client omit partitions that it has named before. Dropping the session makes the client
    // name them all again, so that they are checked against the new ACLs.
    if (!mayKeepFetchSession(session, context)) session.endFetchSession()
    for (const exchange of session.exchanges()) review(exchange, context)
  }
}

function mayKeepFetchSession ({ fetchSession, caller }: Session, context: RequestContext): boolean {
  const names = new Set(fetchSession?.topics().map(one => one.name || context.metadata.byId(one.topicId)?.name))
  return names.values().every(name =>
    name !== undefined && rightsOf(context).allows(caller, 'fetch', Operation.Read, ResourceType.Topic, name)
  )
}

/** Ends a long poll whose client has lost a right, and replaces the denied topics in its response with errors. */
function review (exchange: Exchange, context: RequestContext): void {
  const { work, api, done } = exchange
  if (work?.polled === undefined || done || interrupted.has(exchange)) return
  const { need, fields } = longPolls[api.name]!
  const { topics, producerGroup, groupId } = work.polled()
  const denialOf = (one: NamedTopic): Denial | undefined =>
    need(exchange, one, context) ??
      (groupId === undefined ? undefined : readsGroup(exchange, { groupId }, context)) ??
      (producerGroup === undefined ? undefined : writesAsGroup(exchange, { transactionalId: producerGroup }, context))
  if (!topics.some(denialOf)) return
  interrupted.add(exchange)
  if (fields !== undefined) {
    exchange.amend((response: { readonly topics: readonly RequestedTopic[] }) => ({
      ...response,
      topics: response.topics.map(entry => {
        const denial = denialOf(entry)
        return denial === undefined ? entry : deniedTopic(entry, denial, fields)
      })
    }))
  }
  work.interrupt!()
}
