/** The description of a new job that the queue passes to its storage. */
export interface NewJob {
  readonly topic: string
  readonly body: Buffer
  /** Jobs with lower values are reserved first. */
  readonly priority: number
  readonly delayMs: number
  /** The time to run: how long a worker may hold the job without touching it. */
  readonly ttrMs: number
  /** An idempotency key. While the topic has a job with this key, in any state, no other job with it is stored. */
  readonly uniqueId?: string | undefined
  /** The fairness key, such as a tenant. Only storages with limits receive it. */
  readonly key?: string | undefined
  /** How long the job's result is kept after its completion. Only storages with results receive it, and never 0. */
  readonly keepMs?: number | undefined
  /** How long the job may stay buried before it is cancelled; never 0. Only a `ControlStorage` receives it. */
  readonly keepFailedMs?: number | undefined
  /**
   * If a waiting job has the same debounce id (up to 255 bytes), the new job replaces it. Only a `ControlStorage`
   * receives this field, and never with a `uniqueId` or in a flow.
   */
  readonly debounceId?: string | undefined
  /** The producer's trace context, in up to 1 KiB. A storage that cannot keep it ignores it. */
  readonly trace?: string | undefined
}
