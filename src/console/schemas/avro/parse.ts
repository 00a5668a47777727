/**
 * Parses an Avro schema with its references. It refuses only what would make messages unreadable, because registries
 * hold schemas with invalid defaults and names. A default is checked when it is used.
 */
import { CodecError, codecLimits, definitionCounter, type Ignored, type SchemaSource } from '../codec.ts'
import { described, isJsonObject, type JsonObject, parseJson, shortened } from '../values/walk.ts'
import { logicalTypeOf } from './logical-types.ts'
import { type AvroType, type Field, jsonKindOfType, primitives, type UnionType } from './types.ts'

interface Scope {
  readonly namespace: string
  /** The enclosing field or schema, for errors. */
  readonly place: string
  readonly depth: number
  /** The name of the reference that is being parsed. */
  readonly reference: string | undefined
}

interface ParsedAvro {
  readonly root: AvroType
  /** The named types of the schema itself, without those of its references. */
  readonly defined: readonly AvroType[]
  readonly ignored: Ignored
}

/** @throws CodecError */
export function parseAvro ({ text, references }: SchemaSource): ParsedAvro {
  const parser = new Parser()
  const root = parser.parse(text)
  const defined = parser.namedTypes()
  for (const [name, text] of references ?? []) parser.parse(text, name)
  const used = parser.link()
  const unused = [...references?.keys() ?? []].filter(name => !used.has(name))
  return { root, defined, ignored: new Map(unused.map(name => [name, 'no other file needs its types'])) }
}

class Parser {
  readonly #countDefinition = definitionCounter()
  readonly #named = new Map<string, { readonly type: AvroType, readonly reference: string | undefined }>()
  /** Uses of names. They are filled in at the end, so that the order of definitions does not matter. */
  readonly #uses: Array<[AvroType, Scope]> = []
  readonly #unions: Array<[UnionType, Scope]> = []

  parse (text: string, reference?: string): AvroType {
    const place = reference === undefined ? 'the Avro schema' : `the reference ${shortened(reference)}`
    // Java's parser allows comments, so many files begin with a licence. Blanks keep the positions in errors right.
    const json = text.replace(
      /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/.*|\/\*[^]*?(?:\*\/|$)/g,
      part => part.startsWith('"') ? part : part.replace(/./g, ' ')
    )
    const schema = primitives.find(name => name === json.trim()) ?? parseJson(json, place)
    return this.#type(schema, { namespace: '', place, depth: 0, reference })
  }

  namedTypes (): AvroType[] {
    return Array.from(this.#named.values(), ({ type }) => type)
  }

  /** Returns the references whose types another text uses. */
  link (): Set<string | undefined> {
    const used = new Set<string | undefined>()
    for (const [use, scope] of this.#uses) {
      const { type, reference } = this.#named.get(fullName(use.name, scope.namespace)) ?? this.#named.get(use.name) ??
        invalid(scope, `the type ${described(use.name)} is not defined`)
      Object.assign(use, type)
      if (reference !== scope.reference) used.add(reference)
    }
    for (const [union, scope] of this.#unions) indexBranches(union, scope)
    return used
  }

  #type (schema: unknown, outer: Scope): AvroType {
    this.#countDefinition()
    const scope = { ...outer, depth: outer.depth + 1 }
    if (scope.depth > codecLimits.depthMax) invalid(scope, `it is nested deeper than ${codecLimits.depthMax} levels`)
    if (typeof schema === 'string') {
      const kind = primitives.find(name => name === schema)
      const type = { kind: kind ?? 'null', name: schema }
      if (kind === undefined) this.#uses.push([type, scope])
      return type
    }
    if (Array.isArray(schema)) {
      const branches = schema.map(branch => this.#type(branch, scope))
      const union: UnionType = { kind: 'union', name: 'union', branches, byName: new Map(), byJson: new Map() }
      this.#unions.push([union, scope])
      return union
    }
    if (!isJsonObject(schema)) invalid(scope, `expected a type, but found ${described(schema)}`)
    const type = this.#complexType(schema, scope)
    return Object.assign(type, { logical: type.logical ?? logicalTypeOf(schema, type) })
  }

  #complexType (schema: JsonObject, scope: Scope): AvroType {
    const kind = schema.type
    if (kind === 'array' || kind === 'map') {
      return { kind, name: kind, items: this.#type(kind === 'map' ? schema.values : schema.items, scope) }
    }
    if (kind !== 'record' && kind !== 'error' && kind !== 'enum' && kind !== 'fixed') return this.#type(kind, scope)
    const namespace = typeof schema.namespace === 'string' ? schema.namespace : scope.namespace
    const name = nameFrom(fullName(nameFrom(schema.name, scope), namespace), scope)
    const inner = { ...scope, namespace: name.split('.').slice(0, -1).join('.'), place: `the type ${name}` }
    const type = this.#namedType(schema, name, inner)
    // Serializers copy referenced types into the schema, so a name may be defined again.
    if (!this.#named.has(name)) this.#named.set(name, { type, reference: scope.reference })
    return type
  }

  #namedType (schema: JsonObject, name: string, scope: Scope): AvroType {
    const list = (key: string): unknown[] =>
      Array.isArray(schema[key]) ? schema[key] : invalid(scope, `it needs an array of ${key}`)
    if (schema.type === 'fixed') {
      const size = schema.size as number
      const isValid = Number.isInteger(size) && size >= 0 && size <= codecLimits.messageLengthMax
      return isValid ? { kind: 'fixed', name, size } : invalid(scope, `its size is ${described(size)}`)
    }
    if (schema.type === 'enum') {
      const symbols = list('symbols').map(symbol => nameFrom(symbol, scope))
      return { kind: 'enum', name, symbols, indexes: new Map(symbols.map((symbol, index) => [symbol, index])) }
    }
    const fields = new Map<string, Field>()
    for (const field of list('fields')) {
      if (!isJsonObject(field)) invalid(scope, `expected a field, but found ${described(field)}`)
      const key = nameFrom(field.name, scope)
      if (fields.has(key)) invalid(scope, `it has two fields named ${key}`)
      const type = this.#type(field.type, { ...scope, place: `the field ${name}.${key}` })
      fields.set(key, { type, default: field.default })
    }
    return { kind: 'record', name, fields }
  }
}

function indexBranches ({ branches, byName, byJson }: UnionType, scope: Scope): void {
  for (const [index, { kind, name }] of branches.entries()) {
    if (kind === 'union') invalid(scope, 'a union contains another union')
    if (byName.has(name)) invalid(scope, `a union contains ${name} twice`)
    byName.set(name, index)
  }
  for (const [name, indexes] of Map.groupBy(branches.keys(), index => branches[index]!.name.split('.').at(-1)!)) {
    if (indexes.length === 1 && !byName.has(name)) byName.set(name, indexes[0]!)
  }
  // A typed number goes to the first branch that accepts it, so the branches that would round it come last.
  const rank = (index: number): number => ['double', 'float'].indexOf(branches[index]!.kind)
  for (const [json, indexes] of Map.groupBy(branches.keys(), index => jsonKindOfType(branches[index]!))) {
    byJson.set(json, indexes.sort((a, b) => rank(a) - rank(b)))
  }
}

const fullName = (name: string, namespace: string): string =>
  (name.includes('.') ? name : `${namespace}.${name}`).replace(/^\./, '')

const nameFrom = (name: unknown, scope: Scope): string =>
  typeof name === 'string' && name !== '' && name.length <= codecLimits.nameLengthMax
    ? name
    : invalid(scope, `expected a name of 1 to ${codecLimits.nameLengthMax} characters, but found ${described(name)}`)

function invalid ({ place }: Scope, reason: string): never {
  throw new CodecError(`${place} is invalid: ${reason}`)
}
