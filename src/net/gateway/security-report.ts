/** The messages by which one thread collects the security status of all threads, to answer a client's request. */
import type { Reply, Request } from '../../runtime/actor.ts'
import type { Findings } from '../../security/audit.ts'

/** A request to a network actor. */
export interface ReportSecurity extends Request<SecurityReported> {
  readonly kind: 'report-security'
}

export interface SecurityReported extends Reply, Findings {
  readonly kind: 'security-reported'
  /** How far the thread has applied the metadata log to its copy of the users and ACLs: an offset, or -1. */
  readonly appliedOffset: number
  readonly warnings: readonly string[]
}
