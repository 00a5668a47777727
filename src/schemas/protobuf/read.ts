/**
 * Decodes a Protobuf message. `fromBinary` of @bufbuild/protobuf cannot limit the number of values, and ignores wire
 * types, so that it would read a message of another schema as nonsense.
 */
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'
import { CodecError } from '../codec.ts'
import { shownBytes } from '../values/scalars.ts'
import { type Decoded, Misfit, type Walk } from '../values/walk.ts'
import { type Field, MessageType, type MessageTypes, typeAt, unknownKey } from './message-types.ts'
import { any } from './short-forms.ts'

/** The occurrences of a field. Scalars are decoded, while messages are still bytes. */
type Found = Array<Decoded | Uint8Array>
type Fields = Map<string, Decoded>

export class Reader {
  readonly #types: MessageTypes
  readonly #walk: Walk

  constructor (types: MessageTypes, walk: Walk) {
    this.#types = types
    this.#walk = walk
  }

  /** A message has several parts if its field occurs more than once. They are merged. */
  message (type: MessageType, parts: readonly Uint8Array[]): Decoded {
    const { found, unknown } = this.#scan(type, parts)
    const fields: Fields = new Map()
    for (const field of [...new Set([...type.alwaysShown, ...found.keys()])].sort((a, b) => a.number - b.number)) {
      fields.set(
        field.name,
        this.#walk.at(field.name, () => this.#field(field, found.get(field) ?? []), found.has(field))
      )
    }
    if (unknown.length > 0) return fields.set(unknownKey, shownBytes(Buffer.concat(unknown)))
    const short = type.shortForm === any ? this.#any(fields) : type.shortForm?.show([...fields.values()], this.#walk)
    return short === undefined ? fields : short
  }

  #scan (type: MessageType, parts: readonly Uint8Array[]): { found: Map<Field, Found>, unknown: Uint8Array[] } {
    const found = new Map<Field, Found>()
    const chosen = new Map<string, Field>()
    const unknown: Uint8Array[] = []
    try {
      for (const part of parts) {
        for (const reader = new BinaryReader(part); reader.pos < reader.len;) {
          const start = reader.pos
          const [number, wireType] = reader.tag()
          const field = type.byNumber.get(number)
          if (field === undefined) {
            this.#walk.count(1)
            reader.skip(wireType, number)
            unknown.push(part.subarray(start, reader.pos))
            continue
          }
          if (field.oneof !== undefined && chosen.get(field.oneof) !== field) {
            found.delete(chosen.get(field.oneof) ?? field)
            chosen.set(field.oneof, field)
          }
          if (!found.has(field)) found.set(field, [])
          this.#walk.at(field.name, () => this.#occurrence(field, wireType, reader, found.get(field)!))
        }
      }
    } catch (error) {
      if (error instanceof Misfit || error instanceof CodecError) throw error
      const { name, message } = error as Error
      this.#walk.fail(name === 'RangeError' ? 'the message ends too early' : `the message is damaged (${message})`)
    }
    return { found, unknown }
  }

  #occurrence (field: Field, wireType: WireType, reader: BinaryReader, found: Found): void {
    const { type, rule } = field
    const walk = this.#walk
    const isScalar = !(type instanceof MessageType)
    if (wireType === field.wireType) {
      if (isScalar) found.push(type.read(reader, walk))
      else found.push(wireType === WireType.StartGroup ? this.#group(reader, field.number) : reader.bytes())
    } else if (isScalar && wireType === WireType.LengthDelimited && (rule === 'packed' || rule === 'repeated')) {
      for (const items = new BinaryReader(reader.bytes()); items.pos < items.len; walk.count(1)) {
        found.push(type.read(items, walk))
      }
    } else walk.fail(`the schema expects the wire type ${WireType[field.wireType]}, but found ${WireType[wireType]}`)
  }

  /** Returns a group's bytes without its end tag. They count as work, because each level of groups scans them again. */
  #group (reader: BinaryReader, number: number): Uint8Array {
    const bytes = reader.skip(WireType.StartGroup, number)
    this.#walk.count(bytes.length >> 6)
    return bytes.subarray(0, -Math.ceil((number.toString(2).length + 3) / 7))
  }

  #field ({ type, rule }: Field, found: Found): Decoded {
    const isList = rule === 'repeated' || rule === 'packed'
    if (rule === 'required' && found.length === 0) this.#walk.fail('the required field is missing')
    if (!(type instanceof MessageType)) return (isList ? found : found.length > 0 ? found.at(-1) : type.zero) as Decoded
    const parts = found as Uint8Array[]
    if (!isList && rule !== 'map') return this.message(type, parts)
    const items = parts.map((part, index) => this.#walk.at(index, () => this.message(type, [part]), true))
    return isList ? items : new Map((items as Fields[]).map(entry => [String(entry.get('key')), entry.get('value')!]))
  }

  #any (fields: Fields): Decoded | undefined {
    const [url, base64] = [...fields.values()] as [string, string]
    const type = typeAt(this.#types, url)
    if (type === undefined) return url === '' && base64 === '' ? new Map() : undefined
    // Each level of nesting copies the bytes.
    this.#walk.count(base64.length >> 7)
    const value = this.#walk.at('value', () => this.message(type, [Buffer.from(base64, 'base64')]))
    return new Map([['@type', url], ...type.shortForm === undefined ? value as Fields : [['value', value] as const]])
  }
}
