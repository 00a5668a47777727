/** Writes the tables of docs/reference/protocol.md, between their marks, from the definitions in src/protocol/apis. */
import { readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { ownApiKey } from '../src/protocol/domain/versions.ts'
import { routedApis } from '../src/net/kafka/routes.ts'
import type { AnyApi } from '../src/protocol/api.ts'
import { apis } from '../src/protocol/apis.ts'
import type { AnyField, Fields, Type } from '../src/protocol/schema.ts'
import { type Tables, withTables } from './marked-tables.ts'

export const page = 'docs/reference/protocol.md'

const list: readonly AnyApi[] = Object.values(apis).sort((a, b) => a.key - b.key)

function apiTable (): string {
  const rows = list.map(api => {
    const { key, name, versions: [first, last], advertisedFrom, flexibleSince } = api
    const advertised = advertisedFrom === first ? '' : `; advertised from ${advertisedFrom}`
    const isRouted = (routedApis as readonly string[]).includes(name)
    const offered = name.startsWith('sasl') ? 'with security' : !isRouted ? 'not yet' : key < ownApiKey ? 'yes' : 'no'
    return `| ${key} | [\`${name}\`](#${name.toLowerCase()}) | ${first}–${last}${advertised} | ${
      flexibleSince <= last ? `${flexibleSince}+` : 'none'
    } | ${offered} |`
  })
  return ['| key | API | versions | flexible | offered |', '|---|---|---|---|---|', ...rows].join('\n')
}

function layouts (): string {
  return list.map(api =>
    `### ${api.name}\n\n\`\`\`\nrequest\n${layout(api, api.request as Fields)}\nresponse\n${
      layout(api, api.response as Fields)
    }\n\`\`\``
  ).join('\n\n')
}

function layout (api: AnyApi, fields: Fields, depth = 1): string {
  const lines = Object.entries(fields).flatMap(([name, field]) => {
    const inner = fieldsOf(field.type)
    return [
      `${'  '.repeat(depth)}${name}: ${typeName(field.type)}${notes(api, field)}`,
      ...inner === undefined ? [] : [layout(api, inner, depth + 1)]
    ]
  })
  return lines.length === 0 ? `${'  '.repeat(depth)}(empty)` : lines.join('\n')
}

function fieldsOf (type: Type): Fields | undefined {
  return type.kind === 'array' ? fieldsOf(type.element.type) : type.kind === 'struct' ? type.fields : undefined
}

function typeName (type: Type): string {
  if (type.kind === 'array') return `[]${typeName(type.element.type)}`
  return type.kind === 'byteString' ? 'bytes' : type.kind === 'saturatedInt64' ? 'int64 (any)' : type.kind
}

function notes (api: AnyApi, field: AnyField): string {
  const [start, last] = [api.advertisedFrom, api.versions[1]]
  const range = (from: number, to: number): string => to < last ? `${from}–${to}` : `${from}+`
  const firstCode = field.type.kind === 'int8' ? field.type.enumeration?.first ?? 0 : 0
  const parts: string[] = []
  if (field.first > start || field.last < last) parts.push(range(Math.max(field.first, start), field.last))
  if (field.nullableFirst <= field.nullableLast && field.tag === undefined) {
    parts.push(field.nullableFirst > Math.max(field.first, start) ? `null from ${field.nullableFirst}` : 'or null')
  } else if (typeof field.fallback === 'number' && field.fallback !== 0) {
    parts.push(`default ${field.fallback === Number.MAX_SAFE_INTEGER ? 'the largest' : field.fallback}`)
  } else if (field.tag !== undefined && firstCode !== 0) {
    parts.push(`default ${firstCode}`)
  } else if (field.fallback === true) {
    parts.push('default true')
  }
  if (field.tag !== undefined) parts.push(`tag ${field.tag}`)
  return parts.length === 0 ? '' : `   ${parts.join(', ')}`
}

const tables: Tables = { apis: apiTable, layouts }

/** Returns the page's text with the present tables in it. */
export const pageWithTables = (text: string): string => withTables(page, 'npm run docs protocol', tables, text)

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  writeFileSync(page, pageWithTables(readFileSync(page, 'utf8')))
  console.log(`${page} holds ${list.length} APIs`)
}
