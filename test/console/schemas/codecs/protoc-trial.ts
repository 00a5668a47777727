/** Compares the Protobuf codec with protoc on a folder of .proto files. */
import {
  createFileRegistry,
  type DescField,
  type DescMessage,
  type FileRegistry,
  fromBinary,
  fromJsonString,
  ScalarType,
  toBinary
} from '@bufbuild/protobuf'
import { nestedTypes } from '@bufbuild/protobuf/reflect'
import {
  FeatureSet_FieldPresence as Presence,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema
} from '@bufbuild/protobuf/wkt'
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { SchemaSource } from '../../../../src/console/schemas/codec.ts'
import { builtInFile } from '../../../../src/console/schemas/protobuf/built-in-files.ts'
import { link } from '../../../../src/console/schemas/protobuf/link.ts'
import { protobufSchema } from '../../../../src/console/schemas/protobuf/protobuf-schema.ts'
import { firstSeed } from '../../../support/seeds.ts'
import { Chance } from './chance.ts'
import { decode } from './kit.ts'

const installed = join(import.meta.dirname, '../../../../.peers/protoc')
export const protoc = join(installed, 'bin/protoc')
export const protoFolders = [join(import.meta.dirname, 'protos'), join(installed, 'include')]

export interface ProtocReport {
  files: number
  refusedByProtoc: number
  types: number
  values: number
  readonly differences: string[]
}

/** Imports are looked up in all the folders, and in `includes`. */
export function compareWithProtoc (
  folders: readonly string[],
  valuesPerFile: number,
  includes: readonly string[] = []
): ProtocReport {
  const report: ProtocReport = { files: 0, refusedByProtoc: 0, types: 0, values: 0, differences: [] }
  const scratch = mkdtempSync(join(tmpdir(), 'ringmq-protoc-'))
  const set = join(scratch, 'set')
  const run = (flags: string[], input = ''): Buffer => execFileSync(protoc, flags, { input, stdio: 'pipe' })
  for (const folder of folders) {
    const roots = [folder, ...folders, ...includes]
    const textOf = (path: string): string => readFileSync(roots.map(root => join(root, path)).find(existsSync)!, 'utf8')
    for (const path of globSync('**/*.proto', { cwd: folder })) {
      try {
        run([...roots.map(root => `-I${root}`), '--include_imports', `-o${set}`, path])
      } catch {
        report.refusedByProtoc++
        continue
      }
      report.files++
      try {
        const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(set)))
        const messages = [...nestedTypes(registry.getFile(path)!)].filter(type => type.kind === 'message').filter(
          hasValues
        )
        const schema = protobufSchema(compareTypes(registry, path, textOf))
        report.types += messages.length
        const chance = new Chance(firstSeed)
        messages.sort((a, b) => b.fields.length - a.fields.length)
        for (let index = 0; index < valuesPerFile && messages.length > 0; index++, report.values++) {
          const type = messages[index % messages.length]!
          const bytes = run([`--descriptor_set_in=${set}`, `--encode=${type.typeName}`, path], randomText(type, chance))
          const codec = schema.message(type.typeName)
          const json = decode(codec, bytes)
          assert.ok(bytes.equals(codec.encode(json)), `${type.typeName} ${json} gives other bytes`)
          // Another implementation checks the meaning of the JSON. It does not know Confluent's decimals, and
          // confuses fields whose names are equal in camel case.
          const hasTwins = new Set(type.fields.map(({ localName }) => localName)).size < type.fields.length
          if (hasTwins || registry.getMessage('confluent.type.Decimal') !== undefined) continue
          const meant = toBinary(type, fromJsonString(type, json, { registry }))
          assert.ok(bytes.equals(meant), `${type.typeName} ${json} is another value`)
        }
      } catch (error) {
        report.differences.push(`${path}: ${(error as Error).message}`)
      }
    }
  }
  rmSync(scratch, { recursive: true })
  return report
}

/** Compares the types from the text, from a descriptor in base64 and from a built-in file. Returns the first source. */
function compareTypes (registry: FileRegistry, path: string, textOf: (path: string) => string): SchemaSource {
  const imports = [...registry.files].map(({ proto }) => proto.name).filter(name => name !== path && !builtInFile(name))
  const base64Of = (name: string): string =>
    Buffer.from(toBinary(FileDescriptorProtoSchema, registry.getFile(name)!.proto)).toString('base64')
  const sources: SchemaSource[] = [textOf, base64Of].map(of => ({
    text: of(path),
    references: new Map(imports.map(name => [name, of(name)]))
  }))
  if (/^(google\/type|confluent)\//.test(path)) sources.push({ text: `import "${path}";` })
  for (const source of sources) {
    const ours = link(source).registry
    for (const type of nestedTypes(registry.getFile(path)!)) {
      if (
        type.kind === 'service' || (type.kind === 'extension' && /^google\.protobuf\./.test(type.extendee.typeName))
      ) continue
      assert.deepEqual(outline(ours.get(type.typeName)), outline(type))
    }
  }
  return sources[0]!
}

const traits = [
  'name',
  'jsonName',
  'number',
  'fieldKind',
  'scalar',
  'enum',
  'message',
  'mapKey',
  'presence',
  'packed',
  'delimitedEncoding',
  'oneof',
  'extendee'
]

function outline (type: ReturnType<FileRegistry['get']> | DescField): unknown {
  if (type?.kind === 'enum') return type.values.map(({ name, number }) => [name, number])
  if (type?.kind === 'message') return [type.proto.nestedType.map(({ name }) => name), type.fields.map(outline)]
  return type && traits.map(trait => `${trait} ${Reflect.get(type, trait)}`).join()
}

/** A message that requires itself has none. */
const hasValues = (type: DescMessage): boolean =>
  !type.fields.some(({ message, presence }) => message === type && presence === Presence.LEGACY_REQUIRED)

/** Random values of these types would have no standard JSON. */
const validTexts = new Map([
  ['google.protobuf.Timestamp', 'seconds: -1 nanos: 1000'],
  ['google.protobuf.Duration', 'nanos: -5'],
  ['google.protobuf.FieldMask', 'paths: "a_b.c"'],
  ['google.protobuf.Value', 'list_value { values { null_value: NULL_VALUE } values { number_value: 1.5 } }'],
  ['google.protobuf.Any', ''],
  ['confluent.type.Decimal', 'value: "\\377" precision: 1 scale: 2']
])

/** Returns a message in protoc's text format. A map has one entry, because protoc may reorder several. */
function randomText (type: DescMessage, chance: Chance, depth = 0): string {
  return validTexts.get(type.typeName) ?? type.members.flatMap(member => {
    const field = member.kind === 'oneof' ? chance.pick(member.fields) : member
    if (field.presence !== Presence.LEGACY_REQUIRED && (depth > 2 || chance.below(4) <= depth)) return []
    const value = (): string => {
      if (field.message) return `{ ${randomText(field.message, chance, depth + 1)} }`
      return field.enum ? chance.pick(field.enum.values).name : randomScalar(field.scalar, chance)
    }
    if (field.fieldKind === 'map') {
      return `${field.name} { key: ${randomScalar(field.mapKey, chance)} value: ${value()} }`
    }
    return (field.fieldKind === 'list' ? chance.some(3, value) : [value()]).map(text => `${field.name}: ${text}`)
  }).join(' ')
}

function randomScalar (type: ScalarType, chance: Chance): string {
  const name = ScalarType[type]
  if (name === 'BOOL') return chance.pick(['true', 'false'])
  if (name === 'STRING') return JSON.stringify(chance.text())
  if (name === 'BYTES') return `"${chance.bytes().toString('hex').replace(/../g, '\\x$&')}"`
  if (name === 'FLOAT' || name === 'DOUBLE') return chance.pick(['-0.0', ...chance.some(9, () => `${chance.double()}`)])
  const bits = Number(name.slice(-2))
  return String(/^(U|FIXED)/.test(name) ? BigInt.asUintN(bits, chance.signed(bits)) : chance.signed(bits))
}
