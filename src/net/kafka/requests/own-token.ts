/**
 * Scopes retry tokens, by which the broker recognises a repeated request, to each principal. Clients choose the tokens,
 * so a user could otherwise read the stored outcome of another user's call, or make that call look like a retry.
 */
import type { RetryToken } from '../../../actors/partition/jobs/messages.ts'
import { anonymousPrincipal, type Caller } from '../../../security/caller.ts'
import type { Exchange } from '../session.ts'

/** Caches a hash of each caller's principal. The hash is short, since it is stored for every retriable call. */
const scopes = new WeakMap<Caller, string>()

/** Prefixes the token's sender with 13 characters derived from the user's name, unless the client is anonymous. */
export function ownToken (retry: RetryToken, { session: { caller } }: Exchange): RetryToken {
  if (caller.principal === anonymousPrincipal) return retry
  if (!scopes.has(caller)) {
    // Load node:crypto only here, because a static import would cost every thread memory even with security off.
    const { hash } = process.getBuiltinModule('node:crypto')
    scopes.set(caller, hash('sha256', caller.principal, 'base64url').slice(0, 12))
  }
  return { ...retry, sender: `${scopes.get(caller)}.${retry.sender}` }
}
