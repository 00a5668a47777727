/** Decodes Avro's binary encoding with the schema that it was written with. */
import { Branch, type Decoded, Incomplete, shownOf } from '../values/decoded.ts'
import { shownDouble, shownFloat, shownKey, shownText, typedBytes, withBadKey } from '../values/scalars.ts'
import type { Walk } from '../values/walk.ts'
import type { Cursor } from './binary.ts'
import { type AvroType, jsonKindOf, jsonKindOfType, type RecordType, type UnionType } from './types.ts'

export function read (type: AvroType, cursor: Cursor, walk: Walk): Decoded {
  const value = readUnderlying(type, cursor, walk)
  return type.logical === undefined || value instanceof Incomplete ? value : type.logical.show(shownOf(value), walk)
}

function readUnderlying (type: AvroType, cursor: Cursor, walk: Walk): Decoded {
  switch (type.kind) {
    case 'null':
      return null
    case 'boolean':
      return [false, true][cursor.bytes(1)[0]!] ?? walk.unreadable('the boolean is neither 0 nor 1')
    case 'int': {
      const value = Number(cursor.long())
      return (value | 0) === value ? value : walk.unreadable('the number has more than 32 bits')
    }
    case 'long':
      return cursor.long()
    case 'float':
      return shownFloat(cursor.bytes(4).readFloatLE())
    case 'double':
      return shownDouble(cursor.bytes(8).readDoubleLE())
    case 'string':
      return shownText(cursor.bytes(), walk)
    case 'bytes':
      return typedBytes(cursor.bytes())
    case 'fixed':
      return typedBytes(cursor.bytes(type.size))
    case 'enum': {
      const index = cursor.int()
      return type.symbols[index] ?? walk.unreadable(`${type.name} has no symbol with the index ${index}`)
    }
    case 'array': {
      const items: Decoded[] = []
      const readItem = (): number => items.push(walk.at(items.length, () => read(type.items, cursor, walk)))
      const damage = readBlocks(cursor, walk, readItem)
      return damage === undefined ? items : [...items, damage]
    }
    case 'map': {
      const entries = new Map<string, Decoded>()
      let hasBadKey = false
      const damage = readBlocks(cursor, walk, () => {
        const text = shownText(cursor.bytes(), walk)
        const key = shownKey(text)
        hasBadKey ||= key !== text
        entries.set(key, walk.at(key, () => read(type.items, cursor, walk)))
      })
      if (damage !== undefined) return new Incomplete(damage.reason, [...entries, ...damage])
      return hasBadKey ? withBadKey(entries, walk) : entries
    }
    case 'record':
      return readRecord(type, cursor, walk)
    case 'union': {
      const index = cursor.int()
      const branch = type.branches[index] ?? walk.fail(`the union has no branch with the index ${index}`)
      const value = read(branch, cursor, walk)
      return isAmbiguous(type, index, shownOf(value)) ? new Branch([[branch.name, value]]) : value
    }
  }
}

const afterDamage = 'the rest follows a damaged part'

function readRecord (type: RecordType, cursor: Cursor, walk: Walk): Decoded {
  const fields = new Map<string, Decoded>()
  const depth = walk.path.length
  try {
    for (const [name, field] of type.fields) {
      fields.set(name, walk.at(name, () => read(field.type, cursor, walk)))
      if (cursor.isLost) return walk.unreadable(afterDamage, fields)
    }
    return fields
  } catch (error) {
    cursor.isLost = true
    return walk.recover(error, depth, fields)
  }
}

/** Returns a mark if damage has ended the items early. */
function readBlocks (cursor: Cursor, walk: Walk, readItem: () => void): Incomplete | undefined {
  const depth = walk.path.length
  let hasItems = false
  try {
    for (let count = cursor.int(); count !== 0; count = cursor.int()) {
      // A negative count is followed by the block's size in bytes.
      if (count < 0) cursor.long()
      walk.expectValues(Math.abs(count))
      for (let left = Math.abs(count); left > 0; left--, hasItems = true) {
        readItem()
        if (cursor.isLost) return walk.unreadable(afterDamage)
      }
    }
    return undefined
  } catch (error) {
    if (!hasItems) throw error
    cursor.isLost = true
    return walk.recover(error, depth)
  }
}

/** Whether the value needs the name of its branch to be sent again, as in `{"long": 1}`. */
function isAmbiguous ({ branches, byJson, byName }: UnionType, index: number, value: Decoded): boolean {
  const isObject = typeof value === 'object' && value !== null && 'size' in value
  if (isObject && value.size === 1 && byName.has(value.keys().next().value!)) return true
  // The two kinds differ for a value such as "NaN".
  const kinds = [jsonKindOf(value), jsonKindOfType(branches[index]!)]
  return kinds.some(kind => byJson.get(kind)?.some(other => other !== index))
}
