/** The fields that the APIs for alerts share. Times are milliseconds since 1970. */
import { int32, int64, string } from './schema.ts'

export const silenceFields = {
  id: string(),
  /** `rule` and `subject` are empty if the silence covers all. */
  rule: string(),
  subject: string(),
  comment: string(),
  author: string(),
  startsAtMs: int64(),
  endsAtMs: int64()
}

export const webhookFields = {
  name: string(),
  format: string(),
  /** The number of alerts that are not delivered yet. */
  waiting: int32(),
  /** -1 if no request has succeeded since the broker started. */
  lastSuccessMs: int64(),
  /** Why the last request failed; null if it did not. */
  error: string().nullable()
}
