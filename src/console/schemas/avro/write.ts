/** Encodes parsed JSON in Avro's binary encoding. */
import { booleanFrom, bytesFrom, floatFrom, integerFrom, ranges, textFrom } from '../values/scalars.ts'
import { checkMessageLength, isJsonObject, type JsonObject, Misfit, type Walk } from '../values/walk.ts'
import { longBytes } from './binary.ts'
import { type AvroType, type Field, jsonKindOf, type RecordType, type UnionType } from './types.ts'

/** A default in a schema differs from typed JSON: it ignores logical types, and has one character for each byte. */
type Notation = 'typed' | 'default'

export class Writer {
  readonly #walk: Walk
  #buffer = Buffer.alloc(64)
  #length = 0

  constructor (walk: Walk) {
    this.#walk = walk
  }

  get bytes (): Uint8Array {
    return this.#buffer.subarray(0, this.#length)
  }

  write (type: AvroType, given: unknown, notation: Notation): void {
    const walk = this.#walk
    const value = notation === 'typed' && type.logical !== undefined ? type.logical.parse(given, walk) : given
    // Unions may visit a long string many times.
    if (typeof value === 'string') walk.count(value.length >> 7)
    switch (type.kind) {
      case 'null':
        return value === null ? undefined : walk.expected('null', value)
      case 'boolean':
        return this.#append([Number(booleanFrom(value, walk))])
      case 'int':
      case 'long':
        return this.#long(integerFrom(value, type.kind === 'int' ? ranges.int32 : ranges.int64, walk))
      case 'float':
      case 'double': {
        const bytes = Buffer.alloc(type.kind === 'float' ? 4 : 8)
        bytes[type.kind === 'float' ? 'writeFloatLE' : 'writeDoubleLE'](floatFrom(value, type.kind, walk))
        return this.#append(bytes)
      }
      case 'string':
        return this.#sized(Buffer.from(textFrom(value, walk)))
      case 'bytes':
      case 'fixed': {
        const bytes = notation === 'typed' ? bytesFrom(value, walk) : Buffer.from(textFrom(value, walk), 'latin1')
        if (type.kind !== 'fixed') return this.#sized(bytes)
        if (bytes.length !== type.size) walk.fail(`expected ${type.size} bytes, but the value takes ${bytes.length}`)
        return this.#append(bytes)
      }
      case 'enum': {
        const symbol = textFrom(value, walk)
        return this.#long(type.indexes.get(symbol) ?? walk.unknown(`${type.name} has no symbol`, symbol, type.symbols))
      }
      case 'array':
        if (!Array.isArray(value)) return walk.expected('an array', value)
        return this.#block(value, (item, index) => walk.at(index, () => this.write(type.items, item, notation)))
      case 'map':
        return this.#block(walk.keys(value), key => {
          walk.count(key.length >> 7)
          this.#sized(Buffer.from(textFrom(key, walk)))
          walk.at(key, () => this.write(type.items, (value as JsonObject)[key], notation))
        })
      case 'record':
        return this.#record(type, value as JsonObject, notation)
      case 'union':
        return this.#union(type, value, notation)
    }
  }

  #record ({ name, fields }: RecordType, value: JsonObject, notation: Notation): void {
    const walk = this.#walk
    for (const key of walk.keys(value)) if (!fields.has(key)) walk.unknown(`${name} has no field`, key, fields.keys())
    for (const [key, field] of fields) {
      walk.at(key, () => Object.hasOwn(value, key) ? this.write(field.type, value[key], notation) : this.#omit(field))
    }
  }

  /** An omitted field gets its default, or else null if its type allows that. */
  #omit (field: Field): void {
    if (this.#attempt(() => this.write(field.type, field.default ?? null, 'default')) === undefined) return
    const cause = field.default === undefined ? 'it has no default' : 'its default does not fit its type'
    this.#walk.fail(`the field is missing, and ${cause}`)
  }

  #union (union: UnionType, value: unknown, notation: Notation): void {
    const walk = this.#walk
    const misfits: Misfit[] = []
    const fits = (index: number, value: unknown): boolean => {
      const misfit = this.#attempt(() => {
        this.#long(index)
        this.write(union.branches[index]!, value, notation)
      })
      if (misfit !== undefined) misfits.push(misfit)
      return misfit === undefined
    }
    const keys = notation === 'typed' && isJsonObject(value) ? walk.keys(value) : []
    const named = keys.length === 1 ? union.byName.get(keys[0]!) : undefined
    if (named !== undefined && fits(named, (value as JsonObject)[keys[0]!])) return
    // A default belongs to the first branch if it fits there.
    if (notation === 'default' && union.branches.length > 0 && fits(0, value)) return
    const alike = union.byJson.get(jsonKindOf(value)) ?? []
    if (alike.some(index => fits(index, value))) return
    const likely = misfits.length
    // Other branches may accept it too, such as a timestamp as a number, or a long in quotes.
    for (const [kind, indexes] of union.byJson) {
      if (indexes !== alike && kind !== 'null' && indexes.some(index => fits(index, value))) return
    }
    // The branch that got furthest is probably the intended one.
    const [best] = misfits.sort((a, b) => b.path.length - a.path.length)
    const isClear = named !== undefined || likely === 1 || misfits.length === 1
    if (best !== undefined && (isClear || best.path.length > walk.path.length)) throw best
    walk.expected(union.branches.slice(0, 20).map(({ name }) => name).join(' or ') || 'nothing', value)
  }

  /** Undoes the write if the value does not fit. Failures count as work, because nested unions multiply them. */
  #attempt (write: () => void): Misfit | undefined {
    const [length, depth] = [this.#length, this.#walk.path.length]
    try {
      write()
      return undefined
    } catch (error) {
      if (!(error instanceof Misfit)) throw error
      this.#length = length
      this.#walk.path.length = depth
      this.#walk.count(16)
      return error
    }
  }

  #block<Item> (items: readonly Item[], writeItem: (item: Item, index: number) => void): void {
    if (items.length > 0) this.#long(items.length)
    items.forEach(writeItem)
    this.#long(0)
  }

  #sized (bytes: Buffer): void {
    this.#long(bytes.length)
    this.#append(bytes)
  }

  #long (value: bigint | number): void {
    this.#append(longBytes(value))
  }

  #append (bytes: ArrayLike<number>): void {
    const end = this.#length + bytes.length
    checkMessageLength(end)
    if (end > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], 2 * end)
    this.#buffer.set(bytes, this.#length)
    this.#length = end
  }
}
