/** Encodes parsed JSON as Protobuf. Fields are in the order of their numbers, so equal keys give equal bytes. */
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { shownOf } from '../values/decoded.ts'
import { bytesFrom, textFrom } from '../values/scalars.ts'
import { isJsonObject, type JsonObject, type Walk } from '../values/walk.ts'
import { type Field, MessageType, type MessageTypes, typeAt, unknownKey } from './message-types.ts'
import type { Scalar } from './scalar-types.ts'
import { any, jsonValue } from './short-forms.ts'

export class Writer {
  readonly #types: MessageTypes
  readonly #walk: Walk
  readonly #output = new BinaryWriter()

  constructor (types: MessageTypes, walk: Walk) {
    this.#types = types
    this.#walk = walk
  }

  encode (type: MessageType, typed: unknown): Uint8Array {
    this.#message(type, typed)
    return this.#output.finish()
  }

  #message (type: MessageType, typed: unknown): void {
    const walk = this.#walk
    if (type.shortForm === any && isJsonObject(typed) && '@type' in typed) return this.#any(typed)
    const object = (type.shortForm?.parse(typed, walk) ?? typed) as JsonObject
    const given = this.#givenFields(type, object)
    const missing = type.required.find(field => !given.has(field))
    if (missing !== undefined) walk.at(missing.name, () => walk.fail('the required field is missing'))
    for (const [field, key] of [...given].sort(([a], [b]) => a.number - b.number)) {
      // Errors name only the fields that the user typed.
      if (object !== typed || field.rule === 'entry') this.#field(field, object[key])
      else walk.at(key, () => this.#field(field, object[key]))
    }
    if (unknownKey in object) this.#output.raw(walk.at(unknownKey, () => bytesFrom(object[unknownKey], walk)))
  }

  /** Returns the fields that the object sets, each with its key. */
  #givenFields ({ name, byName }: MessageType, object: JsonObject): Map<Field, string> {
    const given = new Map<Field, string>()
    const taken = new Map<Field | string, string>()
    for (const key of this.#walk.keys(object)) {
      if (key === unknownKey) continue
      const field = byName.get(key) ?? this.#walk.unknown(`${name} has no field`, key, byName.keys())
      if (object[key] === null && isUnsetByNull(field)) continue
      const rival = taken.get(field.oneof ?? field)
      if (rival !== undefined) this.#walk.fail(`only one of ${rival} and ${key} may be set`)
      taken.set(field.oneof ?? field, key)
      given.set(field, key)
    }
    return given
  }

  #field (field: Field, value: unknown): void {
    const walk = this.#walk
    if (field.rule === 'map') return this.#map(field, value as JsonObject)
    if (field.rule !== 'repeated' && field.rule !== 'packed') return this.#value(field, value)
    if (!Array.isArray(value)) return walk.expected('an array', value)
    const isPacked = field.rule === 'packed' && value.length > 0
    if (isPacked) this.#output.tag(field.number, WireType.LengthDelimited).fork()
    value.forEach((item, index) => walk.at(index, () => this.#value(field, item)))
    if (isPacked) this.#output.join()
  }

  #map (field: Field, entries: JsonObject): void {
    const hasBooleanKeys = ((field.type as MessageType).byNumber.get(1)!.type as Scalar).zero === false
    for (const text of this.#walk.keys(entries)) {
      const key = hasBooleanKeys && /^(true|false)$/.test(text) ? text === 'true' : text
      this.#walk.at(text, () => this.#value(field, { key, value: entries[text] }))
    }
  }

  #value ({ number, wireType, type, rule }: Field, typed: unknown): void {
    const output = this.#output
    if (type instanceof MessageType) {
      output.tag(number, wireType)
      if (wireType === WireType.LengthDelimited) output.fork()
      this.#message(type, typed)
      if (wireType === WireType.LengthDelimited) output.join()
      else output.tag(number, WireType.EndGroup)
      return
    }
    const value = type.parse(typed, this.#walk)
    if (rule === 'implicit' && Object.is(value, type.parse(shownOf(type.zero), this.#walk))) return
    if (rule !== 'packed') output.tag(number, wireType)
    type.write(output, value)
  }

  #any ({ '@type': typedUrl, ...fields }: JsonObject): void {
    const walk = this.#walk
    const url = walk.at('@type', () => textFrom(typedUrl, walk))
    const type = typeAt(this.#types, url) ?? walk.unknown('the schema has no message', url, [])
    const bytes = type.shortForm === undefined
      ? new Writer(this.#types, walk).encode(type, fields)
      : walk.at('value', () => new Writer(this.#types, walk).encode(type, fields.value))
    walk.count(bytes.length >> 7)
    this.#output.tag(1, WireType.LengthDelimited).string(url)
    if (bytes.length > 0) this.#output.tag(2, WireType.LengthDelimited).bytes(bytes)
  }
}

/** For `google.protobuf.Value` and `NullValue`, null is a value. */
function isUnsetByNull ({ type, rule }: Field): boolean {
  if (rule === 'repeated' || rule === 'packed') return true
  return rule !== 'entry' && (type instanceof MessageType ? type.shortForm !== jsonValue : type.zero !== null)
}
