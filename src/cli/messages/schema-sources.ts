/** Finds the registry or the schema files that a command uses. */
import { basename, resolve } from 'node:path'
import { type SettingName, settingVariable } from '../../config/config.ts'
import { expandHome } from '../../config/home-path.ts'
import {
  type RegistryAccess,
  registryAccessOf,
  registryProblems,
  registrySettings
} from '../../config/registry-settings.ts'
import { checkValues, ConfigError, type Given } from '../../config/setting.ts'
import { type Codec, CodecError, FirstMessageError } from '../../schemas/codec.ts'
import { RegistryError } from '../../schemas/registry-client.ts'
import { Registry } from '../../schemas/registry.ts'
import { compile, type Schema } from '../../schemas/schema.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import { readText } from '../secret-files.ts'
import type { SchemaFlags } from './schema-flags.ts'

export const registryAdvice = 'use --schema-registry-url URL, or --schema FILE'

/** A login is sent only to the registry that is named with it, and never to another one that the flag names. */
export function openRegistry (session: Session, { schemaRegistryUrl: flag }: SchemaFlags): Registry | undefined {
  const isChosen = (url: string): boolean => flag === undefined || flag.replace(/\/+$/, '') === url.replace(/\/+$/, '')
  const ofProfile = session.registry !== undefined && isChosen(session.registry.url) ? session.registry : undefined
  const variable = process.env[settingVariable('schemaRegistryUrl')]
  const given = new Map<string, Given>()
  if (ofProfile !== undefined) given.set('schemaRegistryUrl', { value: ofProfile.url, from: session.config.profile! })
  else if (!variable || isChosen(variable)) {
    for (const name of Object.keys(registrySettings)) {
      const typed = settingVariable(name as SettingName)
      given.set(name, { value: process.env[typed] ?? '', from: typed, typed })
    }
  }
  if (flag !== undefined) given.set('schemaRegistryUrl', { value: flag, from: 'flag', typed: '--schema-registry-url' })
  const access = checked(given)
  const registry = access && new Registry(ofProfile ?? access)
  session.ended.addEventListener('abort', () => registry?.close())
  return registry
}

function checked (given: ReadonlyMap<string, Given>): RegistryAccess | undefined {
  const problems: string[] = []
  const values = checkValues(registrySettings, given, problems)
  if (problems.length === 0) problems.push(...registryProblems(values))
  if (problems.length > 0) throw new ConfigError(problems)
  return registryAccessOf(values)
}

export interface SchemaFile {
  readonly schema: Schema
  readonly codec: Codec
}

/** Reads the files of --schema. The first has the message's type, and the others have what it refers to. */
export async function readSchemaFile ({ schema: paths, messageType }: SchemaFlags): Promise<SchemaFile | undefined> {
  if (paths === undefined) return undefined
  const [text, ...others] = paths.map(path => readText(expandHome(path), 'the schema')) as [string, ...string[]]
  const imports = Array.from([text, ...others].join('\n').matchAll(/["']([^"'\s]+\.proto)["']/g), ([, name]) => name!)
    .sort((a, b) => b.length - a.length)
  const nameOf = (path: string): string =>
    imports.find(name => resolve(path).replaceAll('\\', '/').endsWith(`/${name}`)) ??
      imports.find(name => basename(name) === basename(path)) ?? path
  const references = new Map(others.map((other, index) => [nameOf(paths[index + 1]!), other]))
  try {
    const isAvro = /^\s*["[{]/.test(text.replace(/\/\/.*|\/\*[^]*?\*\//g, ''))
    const schema = await compile(isAvro ? 'avro' : 'protobuf', { text, references })
    return { schema, codec: schema.message(messageType) }
  } catch (error) {
    if (error instanceof CodecError && error.message.includes('is not defined')) {
      error.message += error.message.includes('the type "object"')
        ? '; messages with a JSON Schema need no --schema'
        : '; repeat --schema for each file that it refers to'
    }
    throw failureOf(error, `${paths[0]} cannot be used`)
  }
}

export function failureOf (error: unknown, what: string): unknown {
  if (error instanceof RegistryError) return new CliError(error.message, exitCode[error.problem])
  const advice = error instanceof FirstMessageError ? '; --message-type chooses the message of a value' : ''
  return error instanceof CodecError ? new CliError(`${what}: ${error.message}${advice}`, exitCode.usage) : error
}
