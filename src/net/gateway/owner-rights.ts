/** Stored work, such as a schedule, runs without a client connection. This applies its owner's ACLs and quotas. */
import type { Owner } from '../../protocol/domain/owner.ts'
import { adminPrincipal, type Caller, principalOf } from '../../security/caller.ts'
import { clientIdLengthMax, clientLimits } from '../../security/quota-limits.ts'
import { nameLengthMax } from '../../security/tables.ts'
import type { Gateway } from './gateway.ts'

export type Secured = Pick<Gateway, 'security' | 'rights' | 'quotas'>

const userOf = ({ principal }: Owner): string => principal.slice(principalOf('').length)

/**
 * Returns the owner to store with a client's work, such as a schedule, or undefined if security is off. An anonymous
 * client in the security mode `migrate` gets none either. Work with an anonymous owner would stop when the mode becomes
 * `on`, even if the program that created it logs in by then.
 */
export function ownerOf (
  { caller, clientId }: { readonly caller: Caller, readonly clientId: string | null },
  { rights }: Secured
): Owner | undefined {
  if (rights === undefined || (caller.mechanism === 'none' && !rights.restricts(caller))) return undefined
  const { principal, host, listener, mechanism } = caller
  return {
    // Cut a long name, but keep it longer than any name in an ACL, so that it cannot match another user's ACLs.
    principal: principal.slice(0, nameLengthMax + 1),
    host,
    listener,
    clientId: (clientId ?? '').slice(0, clientIdLengthMax),
    isStoredUser: principal !== adminPrincipal && (mechanism === 'PLAIN' || mechanism.startsWith('SCRAM'))
  }
}

/** Whether the owner's rights can be checked yet. Just after a start, this thread's users and ACLs may be stale. */
export const canDecide = (owner: Owner, { security, rights }: Secured): boolean =>
  security!.isCurrent || !(owner.isStoredUser || rights!.restricts(owner))

export const isDeleted = (owner: Owner, { security }: Secured): boolean =>
  owner.isStoredUser && !security!.tables.users.has(userOf(owner))

/** Charges `bytes` to the owner's produce quota. Returns the milliseconds until the owner is within the quota again. */
export function chargeProduced (owner: Owner, bytes: number, { quotas }: Secured): number {
  const client = { user: userOf(owner), clientId: owner.clientId }
  const limit = clientLimits(quotas!.stored, client).get('producer_byte_rate')
  const debtMs = limit === undefined ? 0 : quotas!.charge(limit, bytes)
  if (bytes > 0 && debtMs > 0) quotas!.countThrottle('producer_byte_rate')
  return debtMs
}
