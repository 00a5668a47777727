import { RingMQError } from './error.ts'

/** A message is larger than its topic accepts. */
export class MessageTooLargeError extends RingMQError {
  override name = 'MessageTooLargeError'
  /** The message's position among all messages offered to the writer, starting at 1. */
  readonly ordinal: number
  /** The size of the key and value. */
  readonly bytes: number

  constructor (ordinal: number, bytes: number, cause: RingMQError) {
    super('MESSAGE_TOO_LARGE', `message ${ordinal} is too large: ${cause.message}`)
    this.ordinal = ordinal
    this.bytes = bytes
  }
}

/** Creates the error for a message that the client does not send, because its topic would reject it. */
export function tooLargeFor (
  { name, bytesMax, isLimitHidden }: {
    readonly name: string
    readonly bytesMax: number
    readonly isLimitHidden?: boolean
  },
  bytes: number
): RingMQError {
  const limit = isLimitHidden === true
    ? `the client assumes a limit of ${bytesMax}: it needs DescribeConfigs on topic ${name} to read max.message.bytes`
    : `topic ${name} takes at most ${bytesMax} (max.message.bytes)`
  return new RingMQError('MESSAGE_TOO_LARGE', `a message has ${bytes} bytes, and ${limit}`)
}
