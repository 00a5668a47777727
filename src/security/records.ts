/** The records of the metadata log that change users, ACLs and quotas. Since feature level 10. */
import type { Acl } from '../protocol/domain/acl.ts'
import type { ScramMechanism } from './sasl/mechanisms.ts'
import type { ScramVerifier } from './sasl/scram-keys.ts'
import type { Quota } from './quota.ts'

interface Authored {
  /** The principal that requested the change. */
  readonly author: string
}

/** Creates a user, or adds or replaces one of its credentials. */
export interface CredentialSet extends Authored {
  readonly kind: 'credential-set'
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly verifier: ScramVerifier
  /** Whether the user's open connections must be closed. */
  readonly disconnect: boolean
}

/** Removes a user's credential for one SCRAM mechanism. Removing the last credential deletes the user. */
export interface CredentialRemoved extends Authored {
  readonly kind: 'credential-removed'
  readonly user: string
  readonly mechanism: ScramMechanism
}

export interface AclCreated extends Authored {
  readonly kind: 'acl-created'
  readonly acl: Acl
}

export interface AclRemoved extends Authored {
  readonly kind: 'acl-removed'
  readonly acl: Acl
}

/** Replaces all quotas of an entity. Without values, it removes the entity. */
export interface QuotaSet extends Authored, Quota {
  readonly kind: 'quota-set'
}

export type SecurityRecord = CredentialSet | CredentialRemoved | AclCreated | AclRemoved | QuotaSet
