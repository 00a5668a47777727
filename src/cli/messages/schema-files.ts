/** Reads the files of --schema, and chooses the type of --message-type among them. */
import { basename, resolve } from 'node:path'
import { expandHome } from '../../config/home-path.ts'
import { type Codec, CodecError } from '../../console/schemas/codec.ts'
import { compile, type Format, type Schema } from '../../console/schemas/schema.ts'
import { NoSuchTypeError } from '../../console/schemas/type-choice.ts'
import { readText } from '../secret-files.ts'
import { usageError } from '../failure.ts'
import type { SchemaFlags } from './schema-flags.ts'
import { failureOf } from './schema-sources.ts'

export interface SchemaFile {
  readonly schema: Schema
  readonly codec: Codec
  /** Whether --message-type has chosen the codec. */
  readonly isChosen: boolean
}

interface File {
  readonly path: string
  readonly text: string
  readonly format: Format
}

/** The main file is the first, or the first that has the type of --message-type. @throws CliError */
export async function readSchemaFile ({ schema: paths, messageType }: SchemaFlags): Promise<SchemaFile | undefined> {
  if (paths === undefined) return undefined
  const files = Array.from(new Map(paths.map(path => [resolve(expandHome(path)), path])).values(), readFile)
  const shortName = messageType?.split('.').at(-1) ?? ''
  let firstFailure: unknown
  for (const main of files.filter(({ text }, index) => index === 0 || text.includes(shortName))) {
    try {
      return await open(main, files, messageType)
    } catch (error) {
      const failure = failureOf(withAdvice(error), `${main.path} cannot be used`)
      if (!(error instanceof NoSuchTypeError)) throw failure
      firstFailure ??= failure
    }
  }
  throw firstFailure
}

function readFile (path: string): File {
  const text = readText(expandHome(path), 'the schema')
  return { path, text, format: /^\s*["[{]/.test(text.replace(/\/\/.*|\/\*[^]*?\*\//g, '')) ? 'avro' : 'protobuf' }
}

async function open (main: File, files: readonly File[], messageType: string | undefined): Promise<SchemaFile> {
  const names = importNames(files, main)
  const nameOf = (file: File): string => names.get(file) ?? file.path
  const others = files.filter(file => file !== main)
  const references = new Map(others.filter(file => file.format === main.format).map(file => [nameOf(file), file.text]))
  const schema = await compile(main.format, { text: main.text, references })
  const codec = schema.message(messageType)
  for (const file of others) {
    const reason = file.format === main.format
      ? schema.ignored?.get(nameOf(file))
      : `${main.path} has another format`
    if (reason !== undefined) throw usageError(`--schema ${file.path} has no effect, because ${reason}; leave it out`)
  }
  return { schema, codec, isChosen: messageType !== undefined }
}

/** Gives each import of a .proto file to one file: the one whose path ends with it, or else one of the same name. */
function importNames (files: readonly File[], main: File): Map<File, string> {
  const imports = files.flatMap(({ text }) => text.match(/(?<=["'])[^"'\s]+\.proto(?=["'])/g) ?? [])
  const unassigned = new Set(imports.sort((a, b) => b.length - a.length))
  const names = new Map<File, string>()
  const assign = (fits: (path: string, name: string) => boolean): void => {
    for (const name of unassigned) {
      const fitting = files.filter(file => !names.has(file) && fits(file.path, name))
      // No file imports itself, but it may import a file of its own name from another folder.
      const file = fitting.find(file => file !== main || !main.text.includes(name))
      if (file === undefined) continue
      names.set(file, name)
      unassigned.delete(name)
    }
  }
  assign((path, name) => path === name)
  assign((path, name) => resolve(path).replaceAll('\\', '/').endsWith(`/${name}`))
  assign((path, name) => basename(path) === basename(name) && !name.startsWith('google/protobuf/'))
  return names
}

function withAdvice (error: unknown): unknown {
  if (error instanceof CodecError && error.message.includes('is not defined')) {
    error.message += error.message.includes('the type "object"')
      ? '; messages with a JSON Schema need no --schema'
      : '; repeat --schema for each file that it refers to'
  }
  return error
}
