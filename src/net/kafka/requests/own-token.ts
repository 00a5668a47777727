/**
 * Keeps the retry tokens of principals apart. Clients choose their tokens, so a user could otherwise read the receipt
 * of another user's call, or make that call look like a repetition.
 */
import type { RetryToken } from '../../../actors/jobs/messages.ts'
import { anonymousPrincipal, type Caller } from '../../../security/caller.ts'
import type { Exchange } from '../session.ts'

/** A digest of each caller's principal. It is short, because every receipt stores it. */
const scopes = new WeakMap<Caller, string>()

/** Adds 13 characters to the sender of a client that has logged in. */
export function ownToken (retry: RetryToken, { session: { caller } }: Exchange): RetryToken {
  if (caller.principal === anonymousPrincipal) return retry
  if (!scopes.has(caller)) {
    // An import would cost each thread memory even with security off.
    const { hash } = process.getBuiltinModule('node:crypto')
    scopes.set(caller, hash('sha256', caller.principal, 'base64url').slice(0, 12))
  }
  return { ...retry, sender: `${scopes.get(caller)}.${retry.sender}` }
}
