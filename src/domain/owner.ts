/** The client on whose behalf a broker acts later, as for a schedule. It is stored as JSON, so never rename a field. */
export interface Owner {
  readonly principal: string
  /** The address from which the client sent its request. It is kept because ACLs may be limited to hosts. */
  readonly host: string
  readonly listener: string
  /** The Kafka client id, which is kept because quotas may apply to it. */
  readonly clientId: string
  /** Whether the client logged in as a stored user, who may be deleted later, and not by token or certificate. */
  readonly isStoredUser: boolean
}
