/** What a consumer reads, and what it commits. */

/** A message, as consumers and readers get it. Without deserializers, keys and values are bytes: `String(value)` makes text. */
export interface ConsumedMessage<Key = Buffer, Value = Buffer> {
  readonly topic: string
  readonly partition: number
  /** Its position in the partition. */
  readonly offset: number
  /** When it was sent, in milliseconds since 1970. */
  readonly timestamp: number
  readonly key: Key | null
  readonly value: Value | null
  /** The last value of each header. */
  readonly headers: Readonly<Record<string, Buffer | null>>
  /** All values, in their order, of the headers that occur more than once. It is left out if there are none. */
  readonly repeatedHeaders?: Readonly<Record<string, ReadonlyArray<Buffer | null>>>
}

/** Where a consumer group goes on with a partition. */
export interface NextOffset {
  readonly topic: string
  readonly partition: number
  /** The first one that is still to be read. */
  readonly offset: number
  /** A note of the group's consumers about it. */
  readonly metadata?: string | undefined
}
