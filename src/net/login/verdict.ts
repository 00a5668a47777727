/** The outcome of a check of credentials, with the details that only the audit log may learn. */

export interface Verdict {
  /** After a failure, the principal that the client claimed, or '' if that is unknown. */
  readonly principal: string
  /** The cause, if the check failed. */
  readonly failure?: string | undefined
  /** Whether the failure lies with the broker, so that the same credentials may succeed later. */
  readonly isTemporary?: boolean
  /** Whether the check has asked for a reload of the issuer's keys, which could change its outcome. */
  readonly wantsKeys?: boolean
  /** The wall-clock time at which the credentials expire, if they do. */
  readonly expiresAtMs?: number
}

export const surplusReason = 'the broker or the address has too many connections'
