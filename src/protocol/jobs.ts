/** The fields that the job APIs share. */
import { int16, int32, int64, string } from './schema.ts'

/** Brokers cut the text of a worker's error to this many bytes. */
export const jobErrorBytesMax = 256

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
  /** The number of reservations of the job, including this one. */
  attempts: int32(),
  /** The number of attempts that ended by a TTR timeout or a lost worker. They are counted from feature level 8 on. */
  crashes: int32().tagged(0)
}
