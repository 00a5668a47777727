/** Finds the registry that a command uses, and turns the errors of schemas into its failures. */
import { type SettingName, settingVariable } from '../../config/config.ts'
import {
  type RegistryAccess,
  registryAccessOf,
  registryProblems,
  registrySettings
} from '../../config/registry-settings.ts'
import { checkValues, ConfigError, type Given } from '../../config/setting.ts'
import { CodecError, FirstMessageError } from '../../schemas/codec.ts'
import { RegistryError } from '../../schemas/registry-client.ts'
import { Registry } from '../../schemas/registry.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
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

export function failureOf (error: unknown, what: string): unknown {
  if (error instanceof RegistryError) return new CliError(error.message, exitCode[error.problem])
  const advice = error instanceof FirstMessageError ? '; --message-type chooses the message of a value' : ''
  return error instanceof CodecError ? new CliError(`${what}: ${error.message}${advice}`, exitCode.usage) : error
}
