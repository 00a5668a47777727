/** The client on whose behalf a broker acts later. It is stored as JSON, so the names of its fields are permanent. */
export interface Owner {
  readonly principal: string
  /** The address from which the client has asked, because ACLs may name hosts. */
  readonly host: string
  readonly listener: string
  /** Quotas may name it. */
  readonly clientId: string
  /** Whether it has logged in as a stored user, which can be deleted. Tokens and certificates have only their ACLs. */
  readonly isStoredUser: boolean
}
