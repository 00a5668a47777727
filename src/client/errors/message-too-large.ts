import { RingMQError } from './error.ts'

/** A message is larger than its topic accepts. */
export class MessageTooLargeError extends RingMQError {
  override name = 'MessageTooLargeError'
  /** The message's position among all messages offered to the writer, starting at 1. */
  readonly ordinal: number
  /** The size of the key and value. */
  readonly bytes: number

  constructor (ordinal: number, bytes: number) {
    super('MESSAGE_TOO_LARGE', `message ${ordinal} is too large`)
    this.ordinal = ordinal
    this.bytes = bytes
  }
}
