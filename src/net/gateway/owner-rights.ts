/** Applies ACLs and quotas to the user who owns stored work, such as a schedule, which runs without a connection. */
import type { Owner } from '../../domain/owner.ts'
import { adminPrincipal, type Caller, principalOf } from '../../security/caller.ts'
import { clientIdLengthMax, clientLimits } from '../../security/quota-limits.ts'
import { nameLengthMax } from '../../security/tables.ts'
import type { Gateway } from './gateway.ts'

export type Secured = Pick<Gateway, 'security' | 'rights' | 'quotas'>

const userOf = ({ principal }: Owner): string => principal.slice(principalOf('').length)

/**
 * Returns the owner to store with a client's work, such as a schedule. There is none if security is off, or for an
 * anonymous client in the mode `migrate`: its work would stop in the mode `on`, even if its program logs in by then.
 */
export function ownerOf (
  { caller, clientId }: { readonly caller: Caller, readonly clientId: string | null },
  { rights }: Secured
): Owner | undefined {
  if (rights === undefined || (caller.mechanism === 'none' && !rights.restricts(caller))) return undefined
  const { principal, host, listener, mechanism } = caller
  return {
    // Truncate to one character more than any ACL can name, so that the result cannot match another user's ACLs.
    principal: principal.slice(0, nameLengthMax + 1),
    host,
    listener,
    clientId: (clientId ?? '').slice(0, clientIdLengthMax),
    isStoredUser: principal !== adminPrincipal && (mechanism === 'PLAIN' || mechanism.startsWith('SCRAM'))
  }
}

/** Whether this thread's users and ACLs are current enough to check an owner. They may be stale just after a start. */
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
