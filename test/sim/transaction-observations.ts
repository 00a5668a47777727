/** What clients see of transactions: the material of the invariants about them. */

/** One transaction as its producer knows it. */
export interface Transaction {
  /** Of its producer in the history: each transaction has one of its own, by which its records are known. */
  readonly number: number
  /** The instance of a producer that began it. */
  readonly who: string
  /**
   * ```
   *   open ──a commit was asked for──▶ asked ──▶ committed
   *     └───────────────┴── it cannot be committed any more ──▶ aborted
   * ```
   * One that stays `asked` may be either: nobody was told.
   */
  fate: 'open' | 'asked' | 'committed' | 'aborted'
}

/** An instance of a producer may write under this identity. */
export interface IdentityGiven {
  /** Of the cluster. */
  readonly place: string
  readonly producerId: number
  readonly epoch: number
  readonly who: string
}

/** An instance was told that somebody else has taken over, or that its transaction was open for too long. */
export interface ProducerStopped {
  readonly who: string
  readonly errorCode: number
  /** Undefined: nobody has taken over, and its time was not up. */
  readonly reason: 'replaced' | 'late' | undefined
}

/** How far readers of committed messages may read, as one leader says it in one term. */
export interface LastStableOffsetSeen {
  readonly reader: string
  readonly place: string
  readonly term: number
  readonly lastStableOffset: number
}
