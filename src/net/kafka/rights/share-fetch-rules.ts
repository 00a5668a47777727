/** The rules for the share group APIs that partition leaders serve. */
import { Operation } from '../../../protocol/domain/acl.ts'
import { ShareSessionEpoch } from '../../../protocol/group-fields.ts'
import type { RequestContext } from '../request-context.ts'
import type { ShareRequest } from '../requests/share/share-request.ts'
import type { Exchange } from '../session.ts'
import { shareSessionOf } from '../share-session.ts'
import { audited, changeOf } from './changes.ts'
import { countDenial } from './denials.ts'
import { both, type Denial, group, named, needs, shows, topic } from './needs.ts'
import { deniedTopic } from './partition-entries.ts'
import { chain, each, type Response, type Rule, type Rules, whole } from './rule.ts'

const { Read, Describe } = Operation

const reads = needs(Read, topic)
const readsGroup = needs(Read, named<ShareRequest>(group, ({ groupId }) => groupId ?? ''))

/**
 * Checks the topics that a request names, and those of its session if it uses them. Denied topics are marked instead of
 * removed: the client will not name them again, so they must stay in the session until the right is granted.
 */
function markDenied<Request extends ShareRequest> (
  exchange: Exchange,
  request: Request,
  usesSession: boolean,
  context: RequestContext
): Request {
  const topicIds = new Set(request.topics.map(({ topicId }) => topicId))
  const session = usesSession ? shareSessionOf(exchange.session, request) : undefined
  for (const { topicId } of session?.partitions.values() ?? []) topicIds.add(topicId)
  let denied: Map<string, Denial> | undefined
  for (const topicId of topicIds) {
    const denial = reads(exchange, { topicId }, context)
    if (denial === undefined) continue
    countDenial(exchange, topicId, denial, context)
    denied ??= new Map()
    denied.set(topicId, denial)
    exchange.isDenied = true
  }
  return denied === undefined ? request : { ...request, denied }
}

const showsMessages = shows(Read, topic)

/** A handler's error may quote the message. */
const hidesErrors: Rule<'describeShareKeys'> = next => (exchange, request, context) => {
  exchange.amend((response: Response<'describeShareKeys'>) => ({
    ...response,
    topics: response.topics?.map(one => {
      if (showsMessages(exchange, one, context)) return one
      const partitions = one.partitions.map(partition => ({
        ...partition,
        chains: partition.chains?.map(chain => ({ ...chain, lastError: null }))
      }))
      return { ...one, partitions }
    })
  }))
  return next(exchange, request, context)
}

export const shareFetchRules: Rules<'shareFetch' | 'shareAcknowledge' | 'describeShareKeys' | 'skipShareRecord'> = {
  shareFetch: chain(whole(readsGroup, denial => denial), next => (exchange, request, context) => {
    const usesSession = request.shareSessionEpoch !== ShareSessionEpoch.open
    return next(exchange, markDenied(exchange, request, usesSession, context), context)
  }),
  shareAcknowledge: chain(whole(readsGroup, denial => denial), next => (exchange, request, context) => {
    const usesSession = request.shareSessionEpoch === ShareSessionEpoch.close
    return next(exchange, markDenied(exchange, request, usesSession, context), context)
  }),
  describeShareKeys: chain(
    whole(needs(Describe, group), denial => denial),
    each('topics', 'topics', needs(Describe, topic), deniedTopic),
    hidesErrors
  ),
  skipShareRecord: chain(
    whole(both(needs(Read, group), reads), denial => denial),
    audited(({ groupId, name, partition, offset, step, key }) => {
      if (step !== 'finish' && step !== 'retry') return []
      const what = offset >= 0 ? `offset ${offset}` : key === null ? 'all messages' : 'a key'
      return [changeOf(group, groupId, `${step === 'finish' ? 'skip' : step} ${what} of ${name}/${partition}`)]
    })
  )
}
