/** What a cluster remembers of its newest backup. Brokers never contact the store, so the client tells them. */

export interface BackupNote {
  readonly id: string
  /** The time whose data the backup holds, in milliseconds since 1970. */
  readonly createdMs: number
  /** The size of the whole backup, including the parts that it shares with earlier ones. */
  readonly bytes: number
}
