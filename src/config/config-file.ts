/** Reads configuration files in YAML, which includes JSON. No other module uses the yaml package. */
import type { Document, LineCounter, YAMLError } from 'yaml'
import { loadPackage } from '../base/load-package.ts'
import { suggestion } from '../base/text/nearest.ts'
import { ConfigError, type Given, quoted, type Setting, shownKey, shownValue } from './setting.ts'

/** Loads the yaml package on first use, so that a broker configured only by flags does not pay for loading it. */
const yaml = (): typeof import('yaml') => loadPackage('yaml')

export interface ConfigFile {
  readonly text: string
  /** The name of the file in error messages. */
  readonly name: string
}

interface ParsedFile {
  readonly name: string
  readonly tree: object
  readonly document: Document
  readonly lines: LineCounter
}

interface Entry {
  readonly key: string
  readonly value: unknown
  /** The value's source text, before YAML converted it to a number or another type; undefined for a list. */
  readonly written: string | undefined
  /** Where the setting is written, in the form `FILE:LINE`. */
  readonly place: string
}

/** The maximum number of syntax errors that are reported, because one mistake can cause many. */
const errorsMax = 10
/** The maximum nesting depth, above that of any known key. A YAML alias could make a section contain itself. */
const partsMax = 5
const quotingAdvice = 'put a text that begins with a sign such as *, | or ! in single quotes'

/**
 * Returns the values of a file by setting name. Appends a line to `problems` for each key that is unknown, has two
 * different values or has none. If the default is empty too, a key without a value gets a line in `warnings` instead.
 *
 * @param hintOn  returns the end of the error about an unknown key
 * @throws ConfigError  the text is not valid YAML
 */
export function readConfigFile (
  file: ConfigFile,
  settings: Record<string, Setting>,
  problems: string[],
  warnings: string[] = [],
  hintOn = suggestion
): Map<string, Given> {
  const nameByKey = new Map(
    Object.entries(settings).flatMap(([name, { key, alias }]) =>
      [[key, name], ...alias === undefined ? [] : [[alias, name]]] as Array<[string, string]>
    )
  )
  const given = new Map<string, Given>()
  const parsed = parseFile(file)
  for (const { key, value, written, place } of entriesOf(
    parsed,
    parsed.tree,
    parsed.document.contents,
    [],
    new Set(nameByKey.keys())
  )) {
    const name = nameByKey.get(key)
    if (name === undefined) {
      problems.push(`${shownKey(key)}: unknown key in ${place}${hintOn(key, nameByKey.keys())}`)
    } else if (value === null && String(settings[name]!.fallback) !== '') {
      // A template whose variable is unset must not bring back a default such as the retention or the data folder.
      problems.push(`${key} (from ${place}) has no value; write one, or remove the key to get its default`)
    } else if (value === null) {
      warnings.push(`${key} (from ${place}) has no value, so its default is used`)
    } else {
      const fileValue = settings[name]!.isText === true && typeof value !== 'object' ? written : value
      const before = given.get(name)
      if (before !== undefined && String(before.value) !== String(fileValue)) {
        const [now, earlier] = [fileValue, before.value].map(one => quoted(shownValue(settings[name]!, one)))
        problems.push(`${key}: ${now} (from ${place}) contradicts ${earlier} (from ${before.from}); keep one of them`)
      }
      given.set(name, { value: fileValue, from: place })
    }
  }
  return given
}

/** Whether the file's keys show that it configures a client rather than a broker. */
export function isClientFile (file: ConfigFile): boolean {
  const { tree } = parseFile(file)
  return ['broker_addrs', 'command', 'log_file', 'timeout'].some(key => key in tree)
}

/** Parses the text of a flag or environment variable as YAML or JSON. Returns the text unchanged if parsing fails. */
export function parseText (text: string): unknown {
  try {
    return yaml().parse(text, { logLevel: 'error' })
  } catch {
    return text
  }
}

export const topLevelKeys = (file: ConfigFile): string[] => Object.keys(parseFile(file).tree)

/** Returns the file's text with a key set to `value`, or without the key if `value` is undefined. Comments are kept. */
export function withTopLevelKey (file: ConfigFile, key: string, value: object | undefined): string {
  const { document } = parseFile(file)
  if (value === undefined) document.delete(key)
  else document.set(key, document.createNode(value, { flow: false }))
  // Force block style. An empty map is written as `{}`, and would keep that inline style when keys are added later.
  if (yaml().isMap(document.contents)) document.contents.flow = false
  return document.toString({ lineWidth: 0 })
}

function parseFile (file: ConfigFile): ParsedFile {
  const { name } = file
  const { LineCounter, parseDocument } = yaml()
  const lines = new LineCounter()
  const text = withComments(file.text)
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false, logLevel: 'error' })
  const unreadable = (place: string, reason: string): string =>
    [
      `${place}: not readable as YAML or JSON: ${reason}`,
      ...causes.filter(([pattern]) => pattern.test(text)).map(([, words]) => words)
    ].join('; ')
  if (document.errors.length > 0) {
    throw new ConfigError(
      document.errors.slice(0, errorsMax).map(error =>
        unreadable(`${name}:${lines.linePos(error.pos[0]).line}`, reasonOf(error))
      )
    )
  }
  let tree: unknown
  try {
    tree = document.toJS()
  } catch {
    // The parser's message names the alias, which may be a password.
    throw new ConfigError([unreadable(name, `an alias is unknown or used too often; ${quotingAdvice}`)])
  }
  if (tree === null || tree === undefined) tree = {}
  if (typeof tree !== 'object' || Array.isArray(tree)) {
    throw new ConfigError([`${name}: must hold keys and values, such as "bind_port: 9092"`])
  }
  return { name, tree: tree!, document, lines }
}

/**
 * Replaces Markdown code fences, and `//` comment lines in JSON, by YAML comments. The lines are not removed, so that
 * line numbers in errors stay correct.
 */
function withComments (text: string): string {
  const unfenced = text.replaceAll(/^```.*$/gm, '#')
  const json = unfenced.replaceAll(/^[ \t]*\/\/.*$/gm, '#')
  return isJson(json) ? json : unfenced
}

const isJson = (text: string): boolean => /^(?:\s|#.*\n)*\{/.test(text)

/** Common causes of syntax errors that are invisible in an editor. */
const causes: ReadonlyArray<[pattern: { test: (text: string) => boolean }, words: string]> = [
  [/[\u00a0\u2007\u202f]/, 'the file holds non-breaking spaces, which look like spaces but are not'],
  [{ test: text => !isJson(text) && /^ *\t[ \t]*[^\s#]/m.test(text) }, 'a line is indented with a tab: use spaces']
]

/** Returns the parser's message, unless it could quote a password from the file, or the usual cause is known. */
function reasonOf ({ code, message }: YAMLError): string {
  switch (code) {
    case 'BAD_DQ_ESCAPE':
      return 'in double quotes \\ starts an escape; write a Windows path in single quotes, or with /'
    case 'BAD_DIRECTIVE':
    case 'BAD_SCALAR_START':
    case 'TAG_RESOLVE_FAILED':
    case 'UNEXPECTED_TOKEN':
      return `a character is out of place; check the indentation, commas and brackets, and ${quotingAdvice}`
    case 'DUPLICATE_KEY':
      return 'the key appears twice'
    case 'MULTIPLE_DOCS':
      return 'a second document begins; keep one'
    default:
      return message
  }
}

/**
 * Flattens nested settings into dotted keys: `{raft: {rtt_millisecond: 50}}` and `{'raft.rtt_millisecond': 50}` both
 * give `raft.rtt_millisecond`. The value of a known setting is not flattened further, and empty sections are skipped.
 *
 * @param node  the YAML syntax node for `tree`, used to find positions in the file
 */
function* entriesOf (
  file: ParsedFile,
  tree: object,
  node: unknown,
  parts: readonly string[],
  known: ReadonlySet<string>
): Generator<Entry> {
  const { isAlias, isMap, isScalar } = yaml()
  const resolved = (node: unknown): unknown => isAlias(node) ? node.resolve(file.document) : node
  const map = resolved(node)
  for (const [part, value] of Object.entries(tree)) {
    const path = [...parts, part]
    const key = path.join('.')
    const pair = isMap(map) ? map.items.find(({ key }) => String(isScalar(key) ? key.value : key) === part) : undefined
    const isSection = typeof value === 'object' && !Array.isArray(value) && !known.has(key)
    if (isSection && value !== null && Object.keys(value).length > 0 && path.length < partsMax) {
      yield* entriesOf(file, value, pair?.value, path, known)
    } else if (!isSection || ![...known].some(other => other.startsWith(`${key}.`))) {
      const scalar = resolved(pair?.value)
      const start = isScalar(pair?.key) ? pair.key.range?.[0] : undefined
      // Text in braces that lacks a colon may be the rest of a password, after a comma that was not in quotes.
      const isRest = pair?.value === null && !known.has(key) && !part.startsWith('// ')
      yield {
        key: isRest ? [...parts, '(text without a value)'].join('.') : key,
        value,
        written: isScalar(scalar) ? scalar.source : undefined,
        place: start === undefined ? file.name : `${file.name}:${file.lines.linePos(start).line}`
      }
    }
  }
}
