/**
 * Decides which jobs a client may see and change. ACLs apply to tubes, and only the leader knows a job's tube, so the
 * leader checks the requests that name a job id (which is easy to guess) or a reservation token. A job that the client
 * may not access is reported as not existing.
 */
import { Operation } from '../../../protocol/domain/acl.ts'
import type { FinishJob, FromClient, JobCaller } from './messages.ts'

/** Checks a client's rights on tubes, using the copy of the ACLs on the job leader's thread. */
export interface TubeRights {
  /** Whether the ACLs are current enough to decide about this caller. Right after startup, they may be stale. */
  canDecide(caller: JobCaller): boolean
  /** Whether the caller may perform the operation on the tube. A denial is written to the audit log. */
  allows(caller: JobCaller, api: string, operation: Operation, tube: string): boolean
  /** Like {@link allows}, but a denial is not audited. It filters tubes that the client did not ask for by name. */
  shows(caller: JobCaller, operation: Operation, tube: string): boolean
  /** Records a change in the audit log. */
  changed?(caller: JobCaller, api: string, tube: string, detail: string): void
}

/** Checks job requests against the ACLs. It allows everything if a request has no caller or security is off. */
export class JobAccess {
  readonly #rights: TubeRights | undefined

  constructor (rights: TubeRights | undefined) {
    this.#rights = rights
  }

  canDecide ({ caller }: FromClient): boolean {
    return caller === undefined || this.#rights?.canDecide(caller) !== false
  }

  allows ({ caller }: FromClient, api: string, operation: Operation, tube: string): boolean {
    return caller === undefined || this.#rights?.allows(caller, api, operation, tube) !== false
  }

  shows ({ caller }: FromClient, operation: Operation, tube: string): boolean {
    return caller === undefined || this.#rights?.shows(caller, operation, tube) !== false
  }

  changed ({ caller }: FromClient, api: string, tube: string, detail: string): void {
    if (caller !== undefined) this.#rights?.changed?.(caller, api, tube, detail)
  }
}

/**
 * Returns the ACL operation that finishing a job requires. A worker that has the reservation token needs only Read. A
 * client without a token changes a job that it has not reserved, which needs Delete or Alter.
 */
export function finishOperation ({ token, to }: Pick<FinishJob, 'token' | 'to'>): Operation {
  return token !== 0 ? Operation.Read : to === 'deleted' ? Operation.Delete : Operation.Alter
}

/** Whether the sender is the user who made the claim. A matching token is no proof, because clients choose tokens. */
export function isOwnerOf (claim: FromClient, { caller }: FromClient): boolean {
  return caller === undefined || caller.principal === claim.caller?.principal
}
