/** What a queue puts, and how a storage refuses an idempotency key. */
import { RingMQError } from '../../client/errors/error.ts'
import { otherValueText } from '../../protocol/domain/refusal-texts.ts'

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
  /**
   * If true, and the job that has the `uniqueId` still has a body that differs from this one, the whole call stores
   * nothing and fails with `IDEMPOTENCY_KEY_USED`.
   */
  readonly mustMatch?: boolean | undefined
  /** The fairness key, such as a tenant. Only storages with limits receive it. */
  readonly key?: string | undefined
  /** How long the job's result is kept after its completion. Only storages with results receive it, and never 0. */
  readonly keepMs?: number | undefined
  /**
   * How long the job may stay buried before it is cancelled. Stored formats take 0 for none, so `keepFailed: 0` comes
   * as 1. Only a `ControlStorage` receives it.
   */
  readonly keepFailedMs?: number | undefined
  /**
   * If a waiting job has the same debounce id (up to 255 bytes), the new job replaces it. Only a `ControlStorage`
   * receives this field, and never with a `uniqueId` or in a flow.
   */
  readonly debounceId?: string | undefined
  /** The producer's trace context, in up to 1 KiB. A storage that cannot keep it ignores it. */
  readonly trace?: string | undefined
  /** The job's own retries, from 0 to 1000. Only `BrokerStorage` receives it. */
  readonly retries?: number | undefined
  /** The job's own wait after its first failure, which may be 0. Only `BrokerStorage` receives it. */
  readonly backOffMs?: number | undefined
}

/** Returns the error for a job with `mustMatch`. */
export const keyHasOtherValue = ({ topic, uniqueId }: Pick<NewJob, 'topic' | 'uniqueId'>): RingMQError =>
  new RingMQError('IDEMPOTENCY_KEY_USED', otherValueText(topic, uniqueId!))
