/** The changes that clients request to users, ACLs and quotas. The active controller logs them as metadata records. */
import type { Acl, AclFilter } from '../protocol/domain/acl.ts'
import type { QuotaEntity, QuotaValues } from './quota.ts'
import type { CredentialRemoved, CredentialSet } from './records.ts'

/** One validated change to users, ACLs or quotas. A request has at most one for each user or quota entity. */
export type SecurityEdit =
  { readonly kind: 'create-acl', readonly acl: Acl } |
  { readonly kind: 'delete-acls', readonly filter: AclFilter } |
  { readonly kind: 'set-credential' } & Omit<CredentialSet, 'kind' | 'author'> |
  { readonly kind: 'remove-credential' } & Omit<CredentialRemoved, 'kind' | 'author'> |
  {
    readonly kind: 'alter-quota'
    readonly entity: QuotaEntity
    readonly set: QuotaValues
    readonly remove: readonly string[]
  }
