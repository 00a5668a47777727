/**
 * Derives large requests from an API's definition. Each begins with a valid request from the cases of the API's rights,
 * so that it passes the handler's checks, and makes one part of it as large as it may be.
 */
import type { AnyApi } from '../../../../src/protocol/api.ts'
import { stringBytesMax } from '../../../../src/protocol/reader.ts'
import type { AnyField, Fields } from '../../../../src/protocol/schema.ts'

/** The names of the fields from the request down to one field. Lists on the way are entered at their first item. */
type Path = readonly string[]

export interface Shape {
  readonly title: string
  readonly kind: 'list' | 'long names' | 'product' | 'long field' | 'large bytes' | 'large number'
  /** Returns the request with this many items, from a valid one. */
  build(valid: any, count: number): any
}

/** The user has all rights on the names that begin with `own`, and none on those that begin with `foreign`. */
export interface Prefixes {
  readonly own: string
  readonly foreign: string
}

/** The longest name of a topic. */
const topicChars = 249
/** Numbers that make a request wait, which is no work. */
const waits = /maxWaitMs|timeoutMs/

const itemOf = (field: AnyField): AnyField => field.type.kind === 'array' ? field.type.element : field
const fieldsOf = (field: AnyField, version: number): Array<[string, AnyField]> => {
  const { type } = itemOf(field)
  return type.kind === 'struct' ? Object.entries(type.fields).filter(([, inner]) => inner.has(version)) : []
}
const rootOf = (fields: Fields): AnyField => ({ type: { kind: 'struct', fields } }) as AnyField
const startsWith = (path: Path, start: Path): boolean => start.every((name, i) => path[i] === name)

function pathsOf (field: AnyField, version: number, above: Path = []): Array<[Path, AnyField]> {
  return fieldsOf(field, version).flatMap(([name, inner]): Array<[Path, AnyField]> => [
    [[...above, name], inner],
    ...pathsOf(inner, version, [...above, name])
  ])
}

/** Returns the newest version for each set of lists and names that the API's requests have had. */
export function layoutsOf (api: AnyApi, [first, last]: readonly [number, number]): number[] {
  const byLayout = new Map<string, number>()
  for (let version = Math.max(first, api.versions[0]); version <= Math.min(last, api.versions[1]); version++) {
    const paths = pathsOf(rootOf(api.request), version)
    byLayout.set(
      String(paths.filter(([path, { type }]) => type.kind === 'array' || path.at(-1) === 'name').map(([path]) => path)),
      version
    )
  }
  return [...byLayout.values()]
}

export function shapesOf (api: AnyApi, version: number, { own, foreign }: Prefixes): Shape[] {
  const root = rootOf(api.request)
  const paths = pathsOf(root, version)
  const ofKind = (...kinds: string[]): Array<[Path, AnyField]> =>
    paths.filter(([, { type }]) => kinds.includes(type.kind))

  /** Returns a copy of `value` in which `change` has replaced the field at `path`. Missing parts are made up. */
  function changed (value: any, path: Path, change: (old: any) => any, field = root): any {
    if (path.length === 0) return change(value)
    if (field.type.kind === 'array') return [changed(value?.[0], path, change, field.type.element)]
    const inner = fieldsOf(field, version).find(([name]) => name === path[0])![1]
    return { ...value ?? madeUp(field), [path[0]!]: changed(value?.[path[0]!], path.slice(1), change, inner) }
  }

  function madeUp (field: AnyField): any {
    const { kind } = field.type
    if (kind !== 'struct') return kind === 'string' ? own : field.fallback
    return Object.fromEntries(fieldsOf(field, version).map(([name, inner]) => [name, inner.fallback ?? undefined]))
  }

  /** Returns a function that makes the items of a list differ, by their first name or else by their first number. */
  function varied (item: AnyField, nameOf: (i: number) => string): (old: any, i: number) => any {
    const { kind } = item.type
    if (kind === 'string') return (_, i) => nameOf(i)
    if (kind === 'uuid') return (_, i) => (i + 1).toString(16).padStart(32, '0')
    if (kind !== 'struct') return (_, i) => i
    const fields = fieldsOf(item, version).filter(([, { type }]) => type.kind !== 'array')
    const numbered = fields.find(([name]) => name === 'index')
    const [key, field] = numbered ?? fields.find(([, { type }]) => type.kind === 'string') ?? fields[0] ?? []
    if (key === undefined) return old => old
    const vary = varied(field!, nameOf)
    return (old, i) => ({ ...old, [key]: vary(old?.[key], i) })
  }

  /** @param nameOf  makes the items differ; without it, the list repeats its first item */
  function filled (request: any, [path, list]: [Path, AnyField], count: number, nameOf?: (i: number) => string): any {
    const vary = nameOf === undefined ? (old: any) => old : varied(itemOf(list), nameOf)
    return changed(request, path, old => {
      const first = old?.[0] ?? madeUp(itemOf(list))
      return Array.from({ length: count }, (_, i) => vary(first, i))
    })
  }

  // Names differ at their ends and have one length, which is the most work for whatever compares them.
  const names = (prefix: string, chars = 0, pad = 'x') => (i: number): string =>
    prefix.padEnd(chars - 4, pad) + i.toString(36).padStart(4, '0')
  const shapes: Shape[] = []
  const add = (kind: Shape['kind'], title: string, build: Shape['build']): number => shapes.push({ kind, title, build })
  const lists = ofKind('array')
  for (const list of lists) {
    const [path, field] = list
    const title = path.join('.')
    const fill = (nameOf?: (i: number) => string): Shape['build'] => (valid, count) =>
      filled(valid, list, count, nameOf)
    add('list', `${title} repeated`, fill())
    add('list', `${title} distinct`, fill(names(own)))
    const texts = ofKind('string').filter(([one]) => startsWith(one, path) && one.length === path.length + 1)
    if (itemOf(field).type.kind === 'string' || texts.length > 0) {
      add('list', `${title} denied`, fill(names(foreign)))
      for (const chars of [topicChars, 8000, stringBytesMax]) {
        add('long names', `${title} of ${chars} characters`, fill(names(own, chars)))
      }
      // One character outside Latin-1 doubles a string's memory, and a control character grows when it is escaped.
      add('long names', `${title} of wide characters`, fill(names(`${own}€`, topicChars - 2, '\x01')))
      add('long names', `${title} denied, of 8000 characters`, fill(names(foreign, 8000, '\x01')))
    }
    for (const other of lists.slice(lists.indexOf(list) + 1)) {
      const isInner = startsWith(other[0], path)
      if (other[0].length !== path.length + (isInner ? 1 : 0) || !startsWith(other[0], path.slice(0, -1))) continue
      for (const nameOf of isInner ? [undefined, names(own)] : [names(own)]) {
        add('product', `${title} ${nameOf ? 'distinct' : 'repeated'} with ${other[0].join('.')}`, (valid, count) => {
          const inner = isInner ? Math.min(count, 100) : count
          return filled(filled(valid, other, inner, names(own)), list, isInner ? Math.ceil(count / 100) : count, nameOf)
        })
      }
    }
    for (const [text] of ofKind('string')) {
      if (startsWith(text, path) || !startsWith(path, text.slice(0, -1))) continue
      for (const nameOf of [undefined, names(own)]) {
        add(
          'long field',
          `${title} ${nameOf ? 'distinct' : 'repeated'} beside a long ${text.join('.')}`,
          (valid, count) => filled(changed(valid, text, () => names(own, stringBytesMax)(0)), list, count, nameOf)
        )
      }
    }
  }
  for (const [path] of ofKind('byteString')) {
    add('large bytes', path.join('.'), (valid, count) => changed(valid, path, () => new Uint8Array(1000 * count)))
  }
  for (const [path, { type }] of ofKind('int32', 'int64')) {
    if (waits.test(path.at(-1)!)) continue
    const largest = type.kind === 'int32' ? 2 ** 31 - 1 : Number.MAX_SAFE_INTEGER
    add('large number', `the largest ${path.join('.')}`, valid => changed(valid, path, () => largest))
  }
  return shapes
}
