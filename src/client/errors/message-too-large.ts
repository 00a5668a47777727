import { RingMQError } from './error.ts'

/** A message is larger than its topic takes. */
export class MessageTooLargeError extends RingMQError {
  override name = 'MessageTooLargeError'
  /** Position among all messages that were offered to the writer, from 1. */
  readonly ordinal: number
  /** Of key and value. */
  readonly bytes: number

  constructor (ordinal: number, bytes: number) {
    super('MESSAGE_TOO_LARGE', `message ${ordinal} is too large`)
    this.ordinal = ordinal
    this.bytes = bytes
  }
}
