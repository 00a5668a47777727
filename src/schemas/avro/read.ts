/** Decodes Avro's binary encoding with the schema that it was written with. */
import { shownBytes, shownDouble, shownFloat, shownText } from '../values/scalars.ts'
import type { Decoded, Walk } from '../values/walk.ts'
import type { Cursor } from './binary.ts'
import { type AvroType, jsonKindOf, jsonKindOfType, type UnionType } from './types.ts'

export function read (type: AvroType, cursor: Cursor, walk: Walk): Decoded {
  const value = readUnderlying(type, cursor, walk)
  return type.logical === undefined ? value : type.logical.show(value, walk)
}

function readUnderlying (type: AvroType, cursor: Cursor, walk: Walk): Decoded {
  switch (type.kind) {
    case 'null':
      return null
    case 'boolean':
      return [false, true][cursor.bytes(1)[0]!] ?? walk.fail('the boolean is neither 0 nor 1')
    case 'int':
      return cursor.int()
    case 'long':
      return cursor.long()
    case 'float':
      return shownFloat(cursor.bytes(4).readFloatLE())
    case 'double':
      return shownDouble(cursor.bytes(8).readDoubleLE())
    case 'string':
      return shownText(cursor.bytes(), walk)
    case 'bytes':
      return shownBytes(cursor.bytes())
    case 'fixed':
      return shownBytes(cursor.bytes(type.size))
    case 'enum': {
      const index = cursor.int()
      return type.symbols[index] ?? walk.fail(`${type.name} has no symbol with the index ${index}`)
    }
    case 'array': {
      const items: Decoded[] = []
      readBlocks(cursor, walk, () => items.push(walk.at(items.length, () => read(type.items, cursor, walk))))
      return items
    }
    case 'map': {
      const entries = new Map<string, Decoded>()
      readBlocks(cursor, walk, () => {
        const key = shownText(cursor.bytes(), walk)
        entries.set(key, walk.at(key, () => read(type.items, cursor, walk)))
      })
      return entries
    }
    case 'record': {
      const fields = new Map<string, Decoded>()
      for (const [name, field] of type.fields) fields.set(name, walk.at(name, () => read(field.type, cursor, walk)))
      return fields
    }
    case 'union': {
      const index = cursor.int()
      const branch = type.branches[index] ?? walk.fail(`the union has no branch with the index ${index}`)
      const value = read(branch, cursor, walk)
      return isAmbiguous(type, index, value) ? new Map([[branch.name, value]]) : value
    }
  }
}

function readBlocks (cursor: Cursor, walk: Walk, readItem: () => void): void {
  for (let count = cursor.int(); count !== 0; count = cursor.int()) {
    // A negative count is followed by the block's size in bytes.
    if (count < 0) cursor.long()
    walk.expectValues(Math.abs(count))
    for (let left = Math.abs(count); left > 0; left--) readItem()
  }
}

/** Whether the value needs the name of its branch to be sent again, as in `{"long": 1}`. */
function isAmbiguous ({ branches, byJson, byName }: UnionType, index: number, value: Decoded): boolean {
  const isObject = typeof value === 'object' && value !== null && !Array.isArray(value)
  if (isObject && value.size === 1 && byName.has(value.keys().next().value!)) return true
  // The two kinds differ for a value such as "NaN".
  const kinds = [jsonKindOf(value), jsonKindOfType(branches[index]!)]
  return kinds.some(kind => byJson.get(kind)?.some(other => other !== index))
}
