/** ShareFetch: checks the request, and opens or updates the connection's share session. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { ShareSessionEpoch } from '../../../../protocol/group-fields.ts'
import { entryBytes } from '../../fetch-session.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Exchange, Session } from '../../session.ts'
import {
  openShareSession,
  type ShareSession,
  shareSessionOf,
  shareSessionPartitionsMax,
  updateShareSession
} from '../../share-session.ts'
import { type ShareFetchRequest, SharePoll } from './share-poll.ts'
import { type Failure, invalid, problemOf } from './share-request.ts'

export function handleShareFetch (exchange: Exchange, request: ShareFetchRequest, context: RequestContext): boolean {
  const { session } = exchange
  if (!session.beginFetch()) return false
  // This refreshes `gateway.now`, which can be seconds old on an idle thread and would then cut the wait short.
  context.gateway.turnEnd()
  const found = problemOf(request) ?? contradictionIn(request) ??
    sessionFor(request, session, context.gateway.now)
  if ('errorCode' in found) {
    session.fetchEnded()
    context.countError(found.errorCode)
    exchange.respond(found)
  } else {
    new SharePoll(exchange, request, found, context).start()
  }
  return true
}

function contradictionIn (request: ShareFetchRequest): Failure | undefined {
  const { isRenewAck, maxWaitMs, minBytes, maxBytes, maxRecords, shareSessionEpoch, topics } = request
  if (isRenewAck && (maxWaitMs !== 0 || minBytes !== 0 || maxBytes !== 0 || maxRecords !== 0)) {
    return invalid('a fetch that renews locks must set MaxWaitMs, MinBytes, MaxBytes and MaxRecords to 0')
  }
  if (shareSessionEpoch !== ShareSessionEpoch.open) return undefined
  const acknowledges = topics.some(({ partitions }) => partitions.some(one => one.acknowledgementBatches.length > 0))
  return acknowledges ? invalid('a fetch that opens a share session cannot acknowledge records') : undefined
}

/** Returns the partitions to fetch. Session epochs are not compared, because a connection keeps requests in order. */
function sessionFor (request: ShareFetchRequest, session: Session, now: number): ShareSession | Failure {
  const { groupId, memberId, shareSessionEpoch } = request
  // A closing fetch acquires nothing. The connection's session ends when the acknowledgements are sent.
  if (shareSessionEpoch === ShareSessionEpoch.close) return openShareSession(groupId!, memberId!)
  if (shareSessionEpoch === ShareSessionEpoch.open) session.shareSession = openShareSession(groupId!, memberId!)
  const shareSession = shareSessionOf(session, request)
  if (shareSession === undefined) {
    const errorMessage = 'the member has no share session on this connection'
    return { errorCode: ErrorCode.SHARE_SESSION_NOT_FOUND, errorMessage }
  }
  updateShareSession(shareSession, request, now)
  const { size } = shareSession.partitions
  if (size <= shareSessionPartitionsMax && session.account.keep('share', size * entryBytes)) return shareSession
  session.shareSession = undefined
  session.account.keep('share', 0)
  if (size <= shareSessionPartitionsMax) {
    const errorMessage = 'the broker is short of memory for share sessions; retry, or raise its memory limit'
    return { errorCode: ErrorCode.SHARE_SESSION_LIMIT_REACHED, errorMessage }
  }
  return invalid(`a share session may have at most ${shareSessionPartitionsMax} partitions`)
}
