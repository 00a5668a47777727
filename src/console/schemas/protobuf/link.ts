/** Loads a Protobuf schema with its imports, and resolves the names of types. */
import { create, createFileRegistry, type DescFile, type FileRegistry } from '@bufbuild/protobuf'
import { protoCamelCase } from '@bufbuild/protobuf/reflect'
import {
  type DescriptorProto,
  type FieldDescriptorProto,
  FieldDescriptorProto_Type as FieldType,
  type FileDescriptorProto,
  FileDescriptorSetSchema
} from '@bufbuild/protobuf/wkt'
import { CodecError, codecLimits, definitionCounter, type Ignored, type SchemaSource } from '../codec.ts'
import { shortened } from '../values/walk.ts'
import { builtInFile } from './built-in-files.ts'
import { descriptorOf } from './descriptor.ts'
import { restoredName } from './proto-text.ts'

const rootPath = '(schema)'
const fieldNumberMax = 2 ** 29 - 1
/** Each part of a full name is a scope in which types are looked up. protoc nests at most 32 messages. */
const namePartsMax = 48

/** @throws CodecError */
export function link (
  { text, references }: SchemaSource
): { file: DescFile, registry: FileRegistry, ignored: Ignored } {
  const linker = new Linker(new Map([...references ?? [], [rootPath, text]]))
  linker.load(rootPath, [])
  const ignored = linker.loadOthers()
  const files = create(FileDescriptorSetSchema, { file: [...linker.files.values()] })
  const registry = explained(rootPath, () => createFileRegistry(files))
  return { file: registry.getFile(rootPath)!, registry, ignored }
}

class Linker {
  /** Every file follows its imports. */
  readonly files = new Map<string, FileDescriptorProto>()
  readonly #countDefinition = definitionCounter()
  readonly #texts: ReadonlyMap<string, string>
  readonly #types = new Map<string, FieldType>()
  /** A missing import is an error only if a field needs it. Many imports define nothing but options. */
  readonly #missing = new Set<string>()
  /** Set once the schema and its imports are loaded, whose types no further file may replace. */
  #isSealed = false

  constructor (texts: ReadonlyMap<string, string>) {
    this.#texts = texts
  }

  load (path: string, importers: readonly string[]): void {
    if (this.files.has(path)) return
    explained(path, () => {
      if (importers.includes(path)) throw new Error('it imports itself')
      if (importers.length > codecLimits.depthMax) throw new Error('the chain of imports is too long')
      const text = this.#texts.get(path)
      const file = text === undefined ? builtInFile(path) : descriptorOf(text, this.#countDefinition)
      if (file === undefined) return this.#missing.add(path)
      for (const imported of file.dependency) this.load(imported, [...importers, path])
      const top = { ...file, nestedType: file.messageType, field: [] }
      const scope = file.package && `.${file.package}`
      this.#define(top, scope)
      const dependency = file.dependency.filter(imported => this.files.has(imported))
      this.files.set(path, Object.assign(file, { name: path, dependency, extension: top.extension, service: [] }))
    })
  }

  /** Loads the files that the schema does not import. They may have extensions, or the payloads of an `Any`. */
  loadOthers (): Ignored {
    this.#isSealed = true
    const ignored = new Map<string, string>()
    const others = [...this.#texts.keys()].filter(path => !this.files.has(path))
    const hasAny = this.#types.has('.google.protobuf.Any')
    for (const path of others) {
      try {
        this.load(path, [])
      } catch (error) {
        ignored.set(path, (error as CodecError).message)
      }
    }
    const loaded = others.flatMap(path => this.files.get(path) ?? [])
    if (
      !hasAny && !loaded.some(({ extension, messageType }) => hasExtensions({ extension, nestedType: messageType }))
    ) {
      for (const { name } of loaded) ignored.set(name, 'the schema neither imports it nor has an Any')
    }
    return ignored
  }

  /** Adds either all types of a file, or none. */
  #define (top: Members, scope: string): void {
    const types = [...this.#typesOf(top, scope)]
    const [taken] = types.find(([name]) => this.#isSealed && this.#types.has(name)) ?? []
    if (taken !== undefined) throw new CodecError(`${taken.slice(1)} is already defined`)
    for (const [name, type] of types) this.#types.set(name, type)
    try {
      this.#resolve(top, scope)
    } catch (error) {
      for (const [name] of types) this.#types.delete(name)
      throw error
    }
  }

  *#typesOf (members: Members, scope: string): Generator<[string, FieldType]> {
    if (scope.length > codecLimits.nameLengthMax || scope.split('.').length > namePartsMax) {
      throw new Error(`the name ${shortened(scope.slice(1))} is too long`)
    }
    for (const { name, value } of members.enumType) {
      if (value.length === 0) throw new Error(`the enum ${name} has no values`)
      yield [`${scope}.${name}`, FieldType.ENUM]
    }
    for (const message of members.nestedType) {
      yield [`${scope}.${message.name}`, FieldType.MESSAGE]
      yield* this.#typesOf(message, `${scope}.${message.name}`)
    }
  }

  #resolve (members: Members, scope: string): void {
    members.extension = members.extension.filter(field => {
      field.extendee = this.#fullName(field.extendee, scope) ?? ''
      return field.extendee !== '' && !field.extendee.startsWith('.google.protobuf.')
    })
    for (const field of [...members.field, ...members.extension]) this.#resolveField(field, scope)
    for (const message of members.nestedType) this.#resolve(message, `${scope}.${message.name}`)
  }

  /** The descriptors that Confluent's registry makes from text need this too. */
  #resolveField (field: FieldDescriptorProto, scope: string): void {
    const place = `the field ${scope.slice(1)}.${field.name}`
    if (field.number < 1 || field.number > fieldNumberMax) throw new Error(`${place} has the number ${field.number}`)
    if (!Object.hasOwn(field, 'jsonName')) field.jsonName = protoCamelCase(field.name)
    if (field.typeName === '') return
    const name = this.#fullName(field.typeName, scope)
    if (name === undefined) {
      const hint = this.#missing.size === 0 ? '' : `; these imports were not found: ${[...this.#missing].join(', ')}`
      throw new Error(`the type ${field.typeName} of ${place} is not defined${hint}`)
    }
    field.typeName = name
    if (field.type !== FieldType.GROUP) field.type = this.#types.get(name)!
  }

  /** Searches from the innermost scope outwards. */
  #fullName (name: string, scope: string): string | undefined {
    const candidate = name.startsWith('.') ? name : `${scope}.${name}`
    if (this.#types.has(candidate)) return candidate
    return scope === '' ? undefined : this.#fullName(name, scope.slice(0, scope.lastIndexOf('.')))
  }
}

type Members = Pick<DescriptorProto, 'nestedType' | 'enumType' | 'field' | 'extension'>

const hasExtensions = ({ extension, nestedType }: Pick<Members, 'extension' | 'nestedType'>): boolean =>
  extension.length > 0 || nestedType.some(hasExtensions)

/** Both packages report an invalid schema with plain errors. */
function explained<Result> (path: string, work: () => Result): Result {
  try {
    return work()
  } catch (cause) {
    if (cause instanceof CodecError) throw cause
    const subject = path === rootPath ? 'the Protobuf schema' : `the import ${shortened(path)}`
    throw new CodecError(`${subject} is invalid: ${shortened(restoredName((cause as Error).message), 600)}`, { cause })
  }
}
