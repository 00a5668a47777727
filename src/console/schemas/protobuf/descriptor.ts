/**
 * Turns one Protobuf schema into a file descriptor. protobufjs only parses here, because its other parts generate code.
 * The descriptor holds what affects messages, so it has no services, defaults or custom options.
 */
import { create, type DescMessage, fromBinary, ScalarType } from '@bufbuild/protobuf'
import { protoCamelCase } from '@bufbuild/protobuf/reflect'
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'
import {
  type DescriptorProto,
  DescriptorProtoSchema,
  Edition,
  EnumDescriptorProtoSchema,
  FeatureSetSchema,
  type FieldDescriptorProto,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as FieldType,
  FieldDescriptorProtoSchema,
  type FileDescriptorProto,
  FileDescriptorProtoSchema
} from '@bufbuild/protobuf/wkt'
import protobuf from 'protobufjs'
import { groupMark, prepareText, restoredName } from './proto-text.ts'
import { scalars } from './scalar-types.ts'

/** The entry types that `map<…>` implies, unlike those that a schema spells out. */
export const impliedEntries = new WeakSet<DescriptorProto>()

/** The names of types are not resolved yet. @throws Error */
export function descriptorOf (source: string, countDefinition = (): void => {}): FileDescriptorProto {
  // Every .proto file with content has a brace or a semicolon.
  if (/^[A-Za-z][\w+/=\r\n-]*$/.test(source.trim())) {
    const bytes = Buffer.from(source, 'base64')
    countMessages(FileDescriptorProtoSchema, bytes, countDefinition)
    return fromBinary(FileDescriptorProtoSchema, bytes, { readUnknownFields: false })
  }
  const { text, syntax, declared } = prepareText(source, countDefinition)
  // The root would otherwise copy extensions into their messages, with a search of the whole file for each new type.
  const root = Object.assign(new protobuf.Root(), { _handleAdd () {} })
  const parsed = protobuf.parse(text, root, { keepCase: true })
  const top = parsed.package === undefined ? root : root.define(parsed.package)
  const { nestedType, ...members } = membersOf(top, declared.reverse())
  return create(FileDescriptorProtoSchema, {
    ...members,
    ...syntax.startsWith('proto')
      ? { syntax }
      : { syntax: 'editions', edition: Edition[`EDITION_${syntax}` as keyof typeof Edition] },
    package: restoredName(parsed.package ?? ''),
    dependency: [...parsed.imports ?? [], ...parsed.weakImports ?? []].map(restoredName),
    messageType: nestedType
  })
}

/** Counts what `fromBinary` would allocate. Like that function, this reads a known field by its declared type. */
function countMessages (type: DescMessage, bytes: Uint8Array, count: () => void): void {
  count()
  for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
    const [number, wireType] = reader.tag()
    const field = type.fields.find(field => field.number === number)
    const isPacked = field?.fieldKind === 'list' && wireType === WireType.LengthDelimited
    if (field?.message) countMessages(field.message, reader.bytes(), count)
    else if (field === undefined || isPacked) reader.skip(wireType, number)
    else reader.skip(scalars[field.scalar ?? ScalarType.INT32].wireType)
  }
}

/** Takes the names of nested types from the end of `declared`, which gives them the order that protoc gives them. */
function membersOf (
  parent: protobuf.NamespaceBase,
  declared: string[]
): Pick<DescriptorProto, 'nestedType' | 'enumType' | 'extension'> {
  const members = [...parent.nestedArray, ...parent instanceof protobuf.Type ? parent.fieldsArray : []]
  const types = members.filter(member => member instanceof protobuf.Type || member instanceof protobuf.MapField)
  return {
    nestedType: types.map(() => {
      const member = parent.get(declared.pop() ?? '')
      if (member instanceof protobuf.Type) return messageOf(member, declared)
      if (member instanceof protobuf.MapField) return entryOf(member)
      throw new Error(`a message in ${parent.name || 'the file'} is not declared correctly`)
    }),
    enumType: members.filter(member => member instanceof protobuf.Enum).map(({ name, values }) =>
      create(EnumDescriptorProtoSchema, {
        name: restoredName(name),
        value: Object.entries(values).map(([name, number]) => ({ name: restoredName(name), number }))
      })
    ),
    // protobufjs wraps an optional extension of proto3 in a oneof. Those can only define options.
    extension: parent.nestedArray.filter(member => member instanceof protobuf.Field).map(field => fieldOf(field, []))
  }
}

function messageOf (type: protobuf.Type, declared: string[]): DescriptorProto {
  return create(DescriptorProtoSchema, {
    ...membersOf(type, declared),
    name: restoredName(type.name),
    field: type.fieldsArray.map(field => fieldOf(field, type.oneofsArray)),
    oneofDecl: type.oneofsArray.map(({ name }) => ({ name: restoredName(name) })),
    options: { mapEntry: type.options?.map_entry === true, features: featuresOf(type) }
  })
}

function fieldOf (field: protobuf.FieldBase, oneofs: protobuf.OneOf[]): FieldDescriptorProto {
  const { packed, json_name: jsonName, proto3_optional: isOptional } = field.options ?? {}
  const isRequired = Reflect.get(field, 'rule') === 'required'
  return create(FieldDescriptorProtoSchema, {
    ...typeOf(field.map ? entryName(field) : field.type),
    name: restoredName(field.name),
    number: field.id,
    label: field.repeated || field.map ? Label.REPEATED : isRequired ? Label.REQUIRED : Label.OPTIONAL,
    jsonName: typeof jsonName === 'string' ? restoredName(jsonName) : undefined,
    extendee: field.extend && restoredName(field.extend),
    oneofIndex: field.partOf ? oneofs.indexOf(field.partOf) : undefined,
    proto3Optional: isOptional === true,
    options: field.options && { packed: typeof packed === 'boolean' ? packed : undefined, features: featuresOf(field) }
  })
}

function entryOf (map: protobuf.MapField): DescriptorProto {
  const entry = create(DescriptorProtoSchema, {
    name: entryName(map),
    field: [{ name: 'key', number: 1, ...typeOf(map.keyType) }, { name: 'value', number: 2, ...typeOf(map.type) }],
    options: { mapEntry: true }
  })
  impliedEntries.add(entry)
  return entry
}

const entryName = (map: protobuf.FieldBase): string => protoCamelCase(`_${restoredName(map.name)}_entry`)

function typeOf (name: string): { type?: number, typeName?: string } {
  if (name.startsWith(groupMark)) return { ...typeOf(name.slice(groupMark.length)), type: FieldType.GROUP }
  const scalar = /^[a-z][a-z\d]+$/.test(name) ? ScalarType[name.toUpperCase() as keyof typeof ScalarType] : undefined
  return scalar === undefined ? { typeName: restoredName(name) } : { type: scalar }
}

/** protobufjs copies the features of a file to its top-level members, from which the others inherit them. */
function featuresOf ({ options }: protobuf.ReflectionObject): Record<string, number | undefined> | undefined {
  return options?.features && Object.fromEntries(FeatureSetSchema.fields.map(field => [
    field.localName,
    field.enum?.values.find(({ name }) => name === options.features[field.name])?.number
  ]))
}
