/** The messages by which the thread that a client asks for the security status collects the part of each thread. */
import type { Reply, Request } from '../../runtime/actor.ts'
import type { Findings } from '../../security/audit.ts'

/** A request to a network actor. The reply is {@link SecurityReported}. */
export interface ReportSecurity extends Request {
  readonly kind: 'report-security'
}

export interface SecurityReported extends Reply, Findings {
  readonly kind: 'security-reported'
  /** The end of the metadata log that the thread's users and ACLs reflect, or -1. */
  readonly appliedOffset: number
  readonly warnings: readonly string[]
}
