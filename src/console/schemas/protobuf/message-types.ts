/** Message types as the reader and the writer need them: extensions are fields, and a map is a list of entries. */
import type { DescEnum, DescExtension, DescField, DescMessage, Registry } from '@bufbuild/protobuf'
import { WireType } from '@bufbuild/protobuf/wire'
import { FeatureSet_FieldPresence as Presence } from '@bufbuild/protobuf/wkt'
import { enumScalar, type Scalar, scalars } from './scalar-types.ts'
import { type ShortForm, shortFormOf } from './short-forms.ts'

/** Under this key, JSON holds the fields that the schema lacks, in base64, so that sending it again loses nothing. */
export const unknownKey = '@unknown'

export interface Field {
  readonly name: string
  readonly jsonName: string
  readonly number: number
  readonly type: Scalar | MessageType
  /** The wire type of one value. */
  readonly wireType: WireType
  /** An `implicit` field is not written while it is zero. The two fields of a map's `entry` are always written. */
  readonly rule: 'implicit' | 'optional' | 'required' | 'entry' | 'repeated' | 'packed' | 'map'
  readonly oneof?: string | undefined
}

export class MessageType {
  readonly name: string
  readonly shortForm: ShortForm | undefined
  readonly byNumber = new Map<number, Field>()
  /** Has both the names in the schema and those in camel case. */
  readonly byName = new Map<string, Field>()
  /** The fields that every decoded message shows. */
  readonly alwaysShown: Field[] = []
  readonly required: Field[] = []

  constructor (name: string, shortForm?: ShortForm) {
    this.name = name
    this.shortForm = shortForm
  }

  add (field: Field): this {
    this.byNumber.set(field.number, field)
    this.byName.set(field.name, field)
    if (!this.byName.has(field.jsonName)) this.byName.set(field.jsonName, field)
    if (field.rule !== 'optional') this.alwaysShown.push(field)
    if (field.rule === 'required') this.required.push(field)
    return this
  }
}

export type MessageTypes = ReadonlyMap<string, MessageType>

/** Returns the type that the URL in an `Any` names, if the schema has it. */
export const typeAt = (types: MessageTypes, url: string): MessageType | undefined =>
  types.get(url.slice(url.lastIndexOf('/') + 1))

export function messageTypesOf (registry: Registry): MessageTypes {
  const types = new Map<string, MessageType>()
  const enums = new Map<DescEnum, Scalar>()
  const messageType = (message: DescMessage): MessageType => {
    const name = message.typeName
    if (!types.has(name)) types.set(name, new MessageType(name, shortFormOf(message)))
    return types.get(name)!
  }
  const valueType = (field: DescField | DescExtension): Field['type'] => {
    if (field.enum === undefined) return field.message ? messageType(field.message) : scalars[field.scalar]
    if (!enums.has(field.enum)) enums.set(field.enum, enumScalar(field.enum))
    return enums.get(field.enum)!
  }
  for (const member of registry) {
    if (member.kind === 'extension') messageType(member.extendee).add(fieldOf(member, valueType(member)))
    if (member.kind !== 'message') continue
    const type = messageType(member)
    for (const field of member.fields) type.add(fieldOf(field, valueType(field)))
  }
  return types
}

function fieldOf (field: DescField | DescExtension, values: Field['type']): Field {
  const type = field.fieldKind === 'map'
    ? new MessageType(field.name).add(entryField('key', scalars[field.mapKey])).add(entryField('value', values))
    : values
  return {
    name: field.kind === 'extension' ? field.jsonName : field.name,
    jsonName: field.jsonName,
    number: field.number,
    type,
    wireType: 'delimitedEncoding' in field && field.delimitedEncoding ? WireType.StartGroup : wireTypeOf(type),
    rule: ruleOf(field),
    oneof: field.oneof?.name
  }
}

function ruleOf (field: DescField | DescExtension): Field['rule'] {
  if (field.fieldKind === 'map') return 'map'
  if (field.fieldKind === 'list') return field.packed ? 'packed' : 'repeated'
  if (field.presence === Presence.IMPLICIT) return 'implicit'
  return field.presence === Presence.LEGACY_REQUIRED ? 'required' : 'optional'
}

function entryField (name: 'key' | 'value', type: Field['type']): Field {
  return { name, jsonName: name, number: name === 'key' ? 1 : 2, type, wireType: wireTypeOf(type), rule: 'entry' }
}

const wireTypeOf = (type: Field['type']): WireType =>
  type instanceof MessageType ? WireType.LengthDelimited : type.wireType
