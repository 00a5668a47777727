/** The requests that the gateway sends to actors, before it adds `replyTo` and `correlation`. */
import type { BackupRequest } from '../../actors/common/backup/messages.ts'
import type { ControllerRequest } from '../../actors/controller/messages.ts'
import type { GroupRequest } from '../../actors/coordinator/groups/messages.ts'
import type { JobRequest } from '../../actors/partition/jobs/messages.ts'
import type { PartitionRequest } from '../../actors/partition/messages.ts'
import type { TransactionRequest, WriteMarkers } from '../../actors/coordinator/transactions/messages.ts'
import type { AskPartition } from '../../replication/replica/link-messages.ts'
import type { Request, RequestBody } from '../../runtime/actor.ts'
import type { ClientsRequest } from './client-reports.ts'
import type { QueryMonitor } from './monitor-queries.ts'
import type { ReportSecurity } from './security-report.ts'

/** Asks another thread to tell the job queue's leader which tubes its beanstalkd clients use, and then to reply. */
export interface ReportTubes extends Request {
  readonly kind: 'report-tubes'
}

export type ActorRequest = RequestBody<
  Extract<PartitionRequest, Request> |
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
>
