/** Applies a thread's users, ACLs and quotas to the owners of stored work, who have no connection. */
import type { Owner } from '../../domain/owner.ts'
import { adminPrincipal, type Caller, principalOf } from '../../security/caller.ts'
import { clientIdLengthMax, clientLimits } from '../../security/quota-limits.ts'
import { nameLengthMax } from '../../security/tables.ts'
import type { Gateway } from './gateway.ts'

export type Secured = Pick<Gateway, 'security' | 'rights' | 'quotas'>

const userOf = ({ principal }: Owner): string => principal.slice(principalOf('').length)

/**
 * Returns undefined if security is off, and for an anonymous client that the mode `migrate` tolerates. Its work would
 * otherwise stop at the switch to `on`, even though its program has got a user by then.
 */
export function ownerOf (
  { caller, clientId }: { readonly caller: Caller, readonly clientId: string | null },
  { rights }: Secured
): Owner | undefined {
  if (rights === undefined || (caller.mechanism === 'none' && !rights.restricts(caller))) return undefined
  const { principal, host, listener, mechanism } = caller
  return {
    // A principal that is cut stays too long for any ACL to name it.
    principal: principal.slice(0, nameLengthMax + 1),
    host,
    listener,
    clientId: (clientId ?? '').slice(0, clientIdLengthMax),
    isStoredUser: principal !== adminPrincipal && (mechanism === 'PLAIN' || mechanism.startsWith('SCRAM'))
  }
}

/** Whether the thread's users and ACLs are current enough to decide about an owner. They are not just after a start. */
export const canDecide = (owner: Owner, { security, rights }: Secured): boolean =>
  security!.isCurrent || !(owner.isStoredUser || rights!.restricts(owner))

export const isDeleted = (owner: Owner, { security }: Secured): boolean =>
  owner.isStoredUser && !security!.tables.users.has(userOf(owner))

/** Charges the owner's produce quota, and returns the time until it is out of debt. */
export function chargeProduced (owner: Owner, bytes: number, { quotas }: Secured): number {
  const client = { user: userOf(owner), clientId: owner.clientId }
  const limit = clientLimits(quotas!.stored, client).get('producer_byte_rate')
  const debtMs = limit === undefined ? 0 : quotas!.charge(limit, bytes)
  if (bytes > 0 && debtMs > 0) quotas!.countThrottle('producer_byte_rate')
  return debtMs
}
