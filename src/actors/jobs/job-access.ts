/**
 * Decides which jobs a client may see and change. Ids are easy to guess, and only the leader knows the tube of a job,
 * so the leader checks the requests that name an id or a token. It treats a denied job as absent.
 */
import { Operation } from '../../domain/acl.ts'
import type { FinishJob, FromClient, JobCaller } from './messages.ts'

/** The ACLs of the leader's own thread. */
export interface TubeRights {
  /** Whether the ACLs are current enough to decide about this caller. They are not just after a start. */
  canDecide(caller: JobCaller): boolean
  /** A denial goes to the audit log. */
  allows(caller: JobCaller, api: string, operation: Operation, tube: string): boolean
  /** As {@link allows}, without an audit line, for tubes that the client has not asked for. */
  shows(caller: JobCaller, operation: Operation, tube: string): boolean
  /** Records a change in the audit log. */
  changed?(caller: JobCaller, api: string, tube: string, detail: string): void
}

/** Everything is allowed if the request has no caller, or if this broker's security is off. */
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

/** A worker ends its own reservations with Read. Without a token, a request changes a job that it does not hold. */
export function finishOperation ({ token, to }: Pick<FinishJob, 'token' | 'to'>): Operation {
  return token !== 0 ? Operation.Read : to === 'deleted' ? Operation.Delete : Operation.Alter
}

/** Whether a message may take over or end a claim. Clients choose their tokens, so a token alone proves nothing. */
export function isOwnerOf (claim: FromClient, { caller }: FromClient): boolean {
  return caller === undefined || caller.principal === claim.caller?.principal
}
