/** The messages that a consumer reads, and the offsets that it commits. */

/**
 * A message that a consumer or reader has received. Without deserializers, keys and values are bytes; use
 * `String(value)` to get text.
 */
export interface ConsumedMessage<Key = Buffer, Value = Buffer> {
  readonly topic: string
  readonly partition: number
  /** The message's position in the partition. */
  readonly offset: number
  /** When the message was sent, in milliseconds since 1970. */
  readonly timestamp: number
  readonly key: Key | null
  readonly value: Value | null
  /** The headers by name. For a repeated header this is the last value. */
  readonly headers: Readonly<Record<string, Buffer | null>>
  /** All values of the headers that occur more than once, in order. The property is absent if no header is repeated. */
  readonly repeatedHeaders?: Readonly<Record<string, ReadonlyArray<Buffer | null>>>
}

/** The position at which a consumer group resumes in a partition. */
export interface NextOffset {
  readonly topic: string
  readonly partition: number
  /** The offset of the next message to read. */
  readonly offset: number
  /** Text that the group's consumers store with the offset. */
  readonly metadata?: string | undefined
}
