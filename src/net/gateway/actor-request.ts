/** The requests that the gateway sends to actors, and the replies that they get. */
import type { BackupRequest } from '../../actors/common/backup/messages.ts'
import type { ControllerRequest } from '../../actors/controller/messages.ts'
import type { GroupRequest } from '../../actors/coordinator/groups/messages.ts'
import type { JobRequest } from '../../actors/partition/jobs/messages.ts'
import type { RequestWithReply } from '../../actors/partition/messages.ts'
import type { TransactionRequest, WriteMarkers } from '../../actors/coordinator/transactions/messages.ts'
import type { AskPartition } from '../../replication/replica/link-messages.ts'
import type { Reply, ReplyTo, Request, RequestBody, Undeliverable } from '../../runtime/actor.ts'
import type { ClientsRequest } from './client-reports.ts'
import type { QueryMonitor } from './monitor-queries.ts'
import type { ReportSecurity } from './security-report.ts'

/** Asks another thread to tell the job queue's leader which tubes its beanstalkd clients use, and then to reply. */
export interface ReportTubes extends Request {
  readonly kind: 'report-tubes'
}

type Sent =
  RequestWithReply |
  ControllerRequest |
  BackupRequest |
  GroupRequest |
  JobRequest |
  TransactionRequest |
  WriteMarkers |
  AskPartition |
  ClientsRequest |
  QueryMonitor |
  ReportSecurity |
  ReportTubes

/** A request before the gateway adds `replyTo` and `correlation`. */
export type ActorRequest = RequestBody<Sent>
export type RequestKind = Sent['kind']
export type BodyOf<Kind extends RequestKind> = ActorRequest & { readonly kind: Kind }

/** The actor's reply to a request of this kind. */
export type ReplyOf<Kind extends RequestKind> = { [R in Sent as R['kind']]: ReplyTo<R> }[Kind]
/** What the requester gets: the actor's reply, or the news that there will be none. */
export type AnswerTo<Kind extends RequestKind> = ReplyOf<Kind> | Undeliverable

export const isUndeliverable = (reply: Reply): reply is Undeliverable => reply.kind === 'undeliverable'
