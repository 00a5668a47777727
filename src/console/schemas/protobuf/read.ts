/**
 * Decodes a Protobuf message. `fromBinary` of @bufbuild/protobuf cannot limit the number of values, and ignores wire
 * types, so that it would read a message of another schema as nonsense.
 */
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'
import { CodecError } from '../codec.ts'
import { type Decoded, Incomplete, shownOf } from '../values/decoded.ts'
import { shownBytes, shownKey, withBadKey } from '../values/scalars.ts'
import { described, Misfit, type Walk } from '../values/walk.ts'
import { withValue } from './common-types.ts'
import { type Field, MessageType, type MessageTypes, typeAt, unknownKey } from './message-types.ts'
import { any } from './short-forms.ts'

/** The occurrences of a field. Scalars are decoded, while messages are still bytes. */
type Found = Array<Decoded | Uint8Array>
type Fields = Map<string, Decoded>

interface Scan {
  readonly found: Map<Field, Found>
  readonly unknown: Uint8Array[]
  /** What has ended the scan early. */
  readonly damage?: Incomplete
}

export class Reader {
  readonly #types: MessageTypes
  readonly #walk: Walk

  constructor (types: MessageTypes, walk: Walk) {
    this.#types = types
    this.#walk = walk
  }

  /** A message has several parts if its field occurs more than once. They are merged. */
  message (type: MessageType, parts: readonly Uint8Array[]): Decoded {
    const walk = this.#walk
    const depth = walk.path.length
    const { found, unknown, damage } = this.#scan(type, parts)
    const fields: Fields = new Map()
    // After damage, an absent field need not be zero.
    const shown = new Set([...damage ? [] : type.alwaysShown, ...found.keys()])
    for (const field of [...shown].sort((a, b) => a.number - b.number)) {
      try {
        const value = walk.at(field.name, () => this.#field(field, found.get(field) ?? []), found.has(field))
        fields.set(field.name, value)
      } catch (error) {
        fields.set(field.name, walk.recover(error, depth))
      }
    }
    if (damage !== undefined) return new Incomplete(damage.reason, [...fields, ...damage])
    if (unknown.length > 0) return fields.set(unknownKey, shownBytes(Buffer.concat(unknown)))
    if (type.shortForm === undefined) return withValue(type.name, fields)
    const values = [...fields.values()]
    const short = values.find(value => value instanceof Incomplete) ??
      (type.shortForm === any ? this.#any(fields) : type.shortForm.show(values, walk))
    return short === undefined ? fields : short
  }

  #scan (type: MessageType, parts: readonly Uint8Array[]): Scan {
    const depth = this.#walk.path.length
    const found = new Map<Field, Found>()
    const chosen = new Map<string, Field>()
    const unknown: Uint8Array[] = []
    try {
      for (const part of parts) {
        for (const reader = new BinaryReader(part); reader.pos < reader.len;) {
          const start = reader.pos
          // No field has the tag 0, but a window begins with it.
          if (depth === 0 && part[start] === 0) {
            this.#walk.restBytes = part.length - start
            break
          }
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
      const { name, message } = error as Error
      const reason = name === 'RangeError' ? 'the message ends too early' : `the message is damaged (${message})`
      const cause = error instanceof Misfit || error instanceof CodecError
        ? error
        : new Misfit(this.#walk.path, () => reason)
      for (const [field, { length }] of found) if (length === 0) found.delete(field)
      return { found, unknown, damage: this.#walk.recover(cause, depth) }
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
    } else {
      reader.skip(wireType, field.number)
      const reason = `the schema expects the wire type ${WireType[field.wireType]}, but found ${WireType[wireType]}`
      found.push(walk.unreadable(reason))
    }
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
    const misfit = found.find(part => part instanceof Incomplete)
    if (misfit !== undefined) return misfit
    const parts = found as Uint8Array[]
    if (!isList && rule !== 'map') return this.message(type, parts)
    const items = parts.map((part, index) => this.#walk.at(index, () => this.message(type, [part]), true))
    return isList ? items : this.#map(items as Fields[])
  }

  #map (items: readonly Fields[]): Decoded {
    const entries: Fields = new Map()
    let [hasBadKey, isDamaged] = [false, false]
    for (const item of items) {
      const key = item.get('key')!
      hasBadKey ||= key instanceof Incomplete
      if (item instanceof Incomplete || (key instanceof Incomplete && !key.has('text'))) isDamaged = true
      else entries.set(shownKey(key), item.get('value')!)
    }
    if (isDamaged) return this.#walk.unreadable('an entry is damaged', entries)
    return hasBadKey ? withBadKey(entries, this.#walk) : entries
  }

  #any (fields: Fields): Decoded {
    const [url, base64] = Array.from(fields.values(), shownOf) as [string, string]
    const type = typeAt(this.#types, url)
    if (url === '' && base64 === '') return new Map()
    if (type === undefined) return new Incomplete(`the schema has no message ${described(url)}`, fields)
    // Each level of nesting copies the bytes.
    this.#walk.count(base64.length >> 7)
    const value = this.#walk.at('value', () => this.message(type, [Buffer.from(base64, 'base64')]))
    if (type.shortForm !== undefined) return new Map([['@type', url], ['value', value]])
    const entries = [['@type', url] as const, ...shownOf(value) as Fields]
    return value instanceof Incomplete ? new Incomplete(value.reason, entries) : new Map(entries)
  }
}
