/**
 * The type of a producer's option `partitionBy`. A plain function type would tie all options to one type of value, but
 * programs spread shared `ProducerOptions` beside serializers of any type. `test/compat/types` needs each part below.
 */
import type { Bytes, HeaderValue, ProduceMessage } from '../arguments.ts'

export interface PartitionByParts<Key, Value> {
  /** The compiler compares a method's parameters in both directions, so `never` fits every other key and value. */
  call(message: ProduceMessage<Key, Value, HeaderValue>): string
  call(message: never): string
  /**
   * The first part reverses the order of the two signatures. `Parameters` then sees the real one, and a call infers
   * nothing from the signatures of declared options. It infers from the two fields, which never exist at run time.
   * This is a member, and not an alias, because a call would infer from that alias's type arguments.
   */
  whole: ((message: never) => string) & PartitionByParts<Key, Value>['call'] & {
    readonly keyType?: object | UnlessDefault<Key>
    readonly valueType?: object | UnlessDefault<Value>
  }
}

/** Options without type arguments leave the producer's types to its serializers. The first condition catches `any`. */
type UnlessDefault<T> = unknown extends T ? [T] : [T, Bytes] extends [Bytes, T] ? never : [T]
