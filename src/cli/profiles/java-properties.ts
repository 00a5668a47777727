/** Parses Kafka's client.properties: the Java properties format, and the JAAS syntax of its login setting. */

const escapes: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

const unescaped = (text: string): string =>
  text.replaceAll(
    /\\(?:u([\da-fA-F]{4})|(.?))/gs,
    (_, code: string | undefined, character: string) =>
      code === undefined ? escapes[character] ?? character : String.fromCharCode(parseInt(code, 16))
  )

export interface Property {
  readonly key: string
  readonly value: string
  /** The number of its first line, from 1. */
  readonly line: number
  /** Whether `=` or `:` follows the key. Java also takes any other line for a property. */
  readonly isAssigned: boolean
}

/**
 * Parses a text as `java.util.Properties.load` does, and trims the values as Kafka does.
 * @param text  with \n as its line ending
 */
export function parseProperties (text: string): Property[] {
  const properties: Property[] = []
  const lines = text.split('\n').map(line => line.replace(/^[ \t\f]+/, ''))
  for (let at = 0; at < lines.length; at++) {
    if (/^(?:[#!]|$)/.test(lines[at]!)) continue
    const first = at + 1
    let line = ''
    for (; at < lines.length && isContinued(lines[at]!); at++) line += lines[at]!.slice(0, -1)
    line += lines[at] ?? ''
    const [, key, sign, value] = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*([=:]?)(.*)$/s.exec(line)!
    properties.push({ key: unescaped(key!), value: unescaped(value!).trim(), line: first, isAssigned: sign !== '' })
  }
  return properties
}

/** An odd number of backslashes at the end of a line joins it with the next one. */
function isContinued (line: string): boolean {
  let count = 0
  while (line.at(-1 - count) === '\\') count++
  return count % 2 === 1
}

/** Parses the options in a JAAS login (`Module required username="a" password="b";`). Undefined if malformed. */
export function parseJaasOptions (entry: string): Map<string, string> | undefined {
  const start = /^[\w.$]+\s+(?:required|requisite|sufficient|optional)\b/i.exec(entry)
  if (start === null) return undefined
  const option = /\s*([\w.$-]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|([\w.$-]+)(?=[\s;]|$))/gy
  const rest = entry.slice(start[0].length)
  const options = [...rest.matchAll(option)]
  if (!/^\s*;?$/.test(rest.slice(options.reduce((length, [text]) => length + text.length, 0)))) return undefined
  return new Map(options.map(([, name, double, single, bare]) => [name!, unescaped(double ?? single ?? bare!)]))
}
