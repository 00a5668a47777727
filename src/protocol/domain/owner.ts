/**
 * Identifies a client so that a broker can act on its behalf later, for example to run its schedule. This object is
 * stored as JSON, so never rename a field.
 */
export interface Owner {
  readonly principal: string
  /** The client's address at the time of its request. It is kept because an ACL may apply only to certain hosts. */
  readonly host: string
  readonly listener: string
  /** The Kafka client id, which is kept because quotas may apply to it. */
  readonly clientId: string
  /** Whether the client logged in as a stored user, who may be deleted later, and not by token or certificate. */
  readonly isStoredUser: boolean
}
