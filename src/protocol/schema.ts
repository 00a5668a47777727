/**
 * The schema language for messages. Each field has a type, a range of versions and a default. The TypeScript types of
 * requests and responses are derived from the schema.
 *
 * ```ts
 * const topic = {
 *   name: string().until(12).or(''),        // versions 0 to 12; '' when read from a later one, or left out
 *   topicId: uuid().since(13).or(zeroUuid),
 *   rack: string().nullable(),              // nullable in every version; null when left out
 *   partitions: array({ index: int32() })
 * }
 * ```
 * A field that a version lacks is read as its default and skipped when written, so callers never check the version to
 * access a field.
 */

/** The UUID that means "none". */
export const zeroUuid = '0'.repeat(32)

export interface Enumeration {
  readonly names: ReadonlyArray<string | undefined>
  /** The code of the first name. The others follow in order. */
  readonly first: number
  /** What an unknown code is read as. */
  readonly other: string | null | undefined
}

export type Type =
  {
    readonly kind:
      'bool' |
      'int8' |
      'int16' |
      'uint16' |
      'int32' |
      'int64' |
      'saturatedInt64' |
      'float64' |
      'uuid' |
      'string' |
      'byteString'
    /** Set for an int8 that encodes one of several names. */
    readonly enumeration?: Enumeration
  } |
  { readonly kind: 'array', readonly element: AnyField } |
  { readonly kind: 'struct', readonly fields: Fields }

export type AnyField = Field<any, any, boolean>
export type Fields = Readonly<Record<string, AnyField>>

interface Properties {
  readonly type: Type
  readonly first: number
  readonly last: number
  readonly nullableFirst: number
  readonly nullableLast: number
  readonly tag: number | undefined
  readonly fallback: unknown
}

/**
 * @typeParam Read      the type that a reader returns
 * @typeParam Write     the type that a writer accepts
 * @typeParam Optional  whether the field may be left out when writing
 */
export class Field<Read, Write = Read, Optional extends boolean = false> implements Properties {
  declare readonly types: { read: Read, write: Write, optional: Optional }
  readonly type: Type
  /** The first and last version with this field, both inclusive. */
  readonly first: number
  readonly last: number
  /** The first and last version in which the field is nullable, both inclusive. */
  readonly nullableFirst: number
  readonly nullableLast: number
  /** The tag of a tagged field. Such a field is written only if it differs from its default. */
  readonly tag: number | undefined
  /** The default, which is used when the field is absent. */
  readonly fallback: unknown

  constructor (properties: Properties) {
    this.type = properties.type
    this.first = properties.first
    this.last = properties.last
    this.nullableFirst = properties.nullableFirst
    this.nullableLast = properties.nullableLast
    this.tag = properties.tag
    this.fallback = properties.fallback
  }

  /** Sets the first version that has the field. */
  since (version: number): Field<Read, Write, Optional> {
    return new Field({ ...this, first: version })
  }

  /** Sets the last version that has the field. */
  until (version: number): Field<Read, Write, Optional> {
    return new Field({ ...this, last: version })
  }

  /**
   * Makes the field nullable in these versions, with null as its default. Other versions write null as an empty value.
   */
  nullable (first = 0, last = Infinity): Field<Read | null, Write | null, true> {
    return new Field({ ...this, nullableFirst: first, nullableLast: last, fallback: null })
  }

  /** Sets the default. */
  or (fallback: Write): Field<Read, Write, true> {
    return new Field({ ...this, fallback })
  }

  /** Makes the field optional on the wire, under `tag`. It defaults to the `or` value, or else to empty, 0 or false. */
  tagged (tag: number): Field<Read, Write, true> {
    return new Field({ ...this, tag })
  }

  has (version: number): boolean {
    return version >= this.first && version <= this.last
  }

  isNullable (version: number): boolean {
    return version >= this.nullableFirst && version <= this.nullableLast
  }
}

type OptionalKeys<F extends Fields> = { [K in keyof F]: F[K]['types']['optional'] extends true ? K : never }[keyof F]

/** The type of a decoded message with these fields. Every field is present. */
export type ReadOf<F extends Fields> = { -readonly [K in keyof F]: F[K]['types']['read'] }

/** The object that a writer accepts for these fields. Fields with a default may be left out. */
export type WriteOf<F extends Fields> =
  { readonly [K in Exclude<keyof F, OptionalKeys<F>>]: F[K]['types']['write'] } &
  { readonly [K in OptionalKeys<F>]?: F[K]['types']['write'] | undefined }

function field<Read, Write = Read> (type: Type, fallback: unknown): Field<Read, Write> {
  return new Field({
    type,
    first: 0,
    last: Infinity,
    nullableFirst: Infinity,
    nullableLast: -1,
    tag: undefined,
    fallback
  })
}

export const bool = (): Field<boolean> => field({ kind: 'bool' }, false)
export const int8 = (): Field<number> => field({ kind: 'int8' }, 0)
export const int16 = (): Field<number> => field({ kind: 'int16' }, 0)
/** The type of port numbers. */
export const uint16 = (): Field<number> => field({ kind: 'uint16' }, 0)
export const int32 = (): Field<number> => field({ kind: 'int32' }, 0)
/** An int64 that must be a safe integer. Reading any other value throws a ProtocolError. */
export const int64 = (): Field<number> => field({ kind: 'int64' }, 0)
/** An int64 that users choose, such as a timestamp to search for. Reading clamps it to the safe integers. */
export const saturatedInt64 = (): Field<number> => field({ kind: 'saturatedInt64' }, 0)
export const float64 = (): Field<number> => field({ kind: 'float64' }, 0)
/** A UUID, represented as 32 hex digits. */
export const uuid = (): Field<string> => field({ kind: 'uuid' }, zeroUuid)
/** A string of at most 32767 bytes of UTF-8. */
export const string = (): Field<string> => field({ kind: 'string' }, '')
/** Raw bytes, such as record batches. A reader returns a view, and a writer takes large values by reference. */
export const byteString = (): Field<Uint8Array> => field({ kind: 'byteString' }, new Uint8Array(0))

/** One of several names, encoded as an int8. The default is the first name. */
export const oneOf = <const Name extends string | undefined, const Other extends Enumeration['other'] = never>(
  names: readonly Name[],
  { first = 0, other }: { readonly first?: number, readonly other?: Other } = {}
): NoInfer<Field<Name | Other, Name>> => field({ kind: 'int8', enumeration: { names, first, other } }, names[0])

export const struct = <const F extends Fields>(fields: F): Field<ReadOf<F>, WriteOf<F>> =>
  field({ kind: 'struct', fields }, null)

export function array<const F extends Fields> (element: F): Field<Array<ReadOf<F>>, ReadonlyArray<WriteOf<F>>>
export function array<Read, Write> (element: Field<Read, Write, boolean>): Field<Read[], readonly Write[]>
export function array (element: AnyField | Fields): AnyField {
  return field({ kind: 'array', element: element instanceof Field ? element : struct(element) }, [])
}
