/** The fields that the APIs for alerts share. Times are milliseconds since 1970. */
import { int32, int64, string } from './schema.ts'

export const silenceFields = {
  id: string(),
  /** The rule and subject of the alerts to silence. An empty string matches every rule or every subject. */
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
  /** When a request to the webhook last succeeded, or -1 if none has since the broker started. */
  lastSuccessMs: int64(),
  /** Why the last request failed; null if it did not. */
  error: string().nullable()
}
