/**
 * Keeps the retry tokens of principals apart. Clients choose their tokens, so a user could otherwise read the receipt
 * of another user's call, or make that call look like a repetition.
 */
import type { RetryToken } from '../../../actors/jobs/messages.ts'
import { hmac } from '../../../sasl/scram-keys.ts'
import { anonymousPrincipal, type Caller } from '../../../security/caller.ts'
import type { Exchange } from '../session.ts'

/** A digest of each caller's principal. It is short, because every receipt stores it. */
const scopes = new WeakMap<Caller, string>()

/** Adds 13 characters to the sender of a client that has logged in. */
export function ownToken (retry: RetryToken, { session: { caller } }: Exchange): RetryToken {
  if (caller.principal === anonymousPrincipal) return retry
  if (!scopes.has(caller)) {
    const digest = hmac('SCRAM-SHA-256', Buffer.from('ringmq retry'), caller.principal)
    scopes.set(caller, Buffer.from(digest).toString('base64url', 0, 9))
  }
  return { ...retry, sender: `${scopes.get(caller)}.${retry.sender}` }
}
