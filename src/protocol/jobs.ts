/** What the APIs about jobs have in common. */
import { int16, int32, int64, string } from './schema.ts'

export const jobsError = {
  throttleTimeMs: int32().or(0),
  errorCode: int16(),
  errorMessage: string().nullable().or(null)
}

export const reservedJob = {
  id: int64(),
  tube: string(),
  priority: int64(),
  ttrMs: int64(),
  /** How often it was reserved, this time included. */
  attempts: int32(),
  /** How many of these ended by the TTR or a lost worker. Counted from feature level 8 on. */
  crashes: int32().tagged(0)
}
