/**
 * Decides which schema registry a command asks, and with which login and certificates. They go only to the instances
 * that are named with them, and never to another one that the flag names.
 */
import { settingVariable } from '../../config/config.ts'
import {
  instancesOf,
  type RegistryAccess,
  registryAccessOf,
  registryProblems,
  registrySettings
} from '../../config/registry-settings.ts'
import { checkValues, ConfigError, type Given } from '../../config/setting.ts'
import { CliError } from '../failure.ts'
import { printNote } from '../terminal/output.ts'
import type { RegistryProfile } from './profile.ts'
import { registryPrefix } from './registry-properties.ts'
import { tlsCredentials, type TlsCredentials, type TlsSources } from './tls-credentials.ts'

type Name = keyof typeof registrySettings

/** Each of these parts comes either from the profile or from the environment. */
const parts: ReadonlyArray<{ readonly names: readonly Name[], isIn(access: RegistryAccess): unknown }> = [
  {
    names: ['schemaRegistryUser', 'schemaRegistryPasswordFile', 'schemaRegistryTokenFile'],
    isIn: ({ user, token, tokenFile }) => user || token || tokenFile
  },
  { names: ['schemaRegistryCaFile'], isIn: ({ caFile, tls }) => caFile || tls?.ca },
  { names: ['schemaRegistryCertFile', 'schemaRegistryKeyFile'], isIn: ({ certFile, tls }) => certFile || tls?.cert }
]

/**
 * @param label  names the profile
 * @throws ConfigError
 */
export function chooseRegistry (
  flag: string | undefined,
  profile: RegistryProfile | undefined,
  label = ''
): RegistryAccess | undefined {
  const variable = variableOf('schemaRegistryUrl')
  const address = flag !== undefined
    ? { value: flag, from: 'flag', typed: '--schema-registry-url' }
    : profile === undefined
    ? variable
    : { value: profile.url, from: label }
  const url = checked(address, [])?.url
  if (url === undefined) return undefined
  const isWithin = (list: string): boolean => instancesOf(url).every(one => instancesOf(list).includes(one))
  let names = parts.flatMap(part => part.names).filter(name => variableOf(name).value !== '')
  if (variable.value !== '' && !isWithin(variable.value)) {
    noteIgnored(names, `${variable.from} names another registry`)
    names = []
  }
  if (profile !== undefined && isWithin(profile.url)) return completed({ ...opened(profile, label), url }, names, label)
  if (profile !== undefined) {
    printNote(`note: the registry keys of ${label} are ignored, as they are for another address`)
  }
  return checked(address, names)
}

/** Takes from the named variables what a profile leaves open. A mistake in them does not stop the profile's use. */
function completed (access: RegistryAccess, names: readonly Name[], label: string): RegistryAccess {
  for (const part of parts) {
    const given = part.names.filter(name => names.includes(name))
    if (part.isIn(access)) noteIgnored(given, `${label} has its own`)
    else {
      try {
        const added = Object.entries(checked({ value: access.url, from: label }, given)!)
        access = { ...access, ...Object.fromEntries(added.filter(([, value]) => value !== '')) }
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error
        noteIgnored(given, error.problems[0]!)
      }
    }
  }
  return access
}

/** An application's properties often name stores that this machine lacks, and the registry may not need them. */
function opened ({ tlsSources, ...access }: RegistryProfile, label: string): RegistryAccess {
  if (tlsSources === undefined) return access
  const { ca, truststore, ...identity } = tlsSources
  const { checksHost } = identity
  const read = (what: string, sources: TlsSources): Partial<TlsCredentials> => {
    try {
      return tlsCredentials(sources, { label, isBound: false, keyPrefix: registryPrefix })
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      printNote(`note: the ${what} in ${registryPrefix}ssl.* is ignored: ${error.message}`)
      return {}
    }
  }
  const { cert, key } = read('client certificate', identity)
  const trusted = access.caFile ? {} : read('truststore', { ca, truststore, checksHost })
  return { ...access, tls: { ca: trusted.ca, cert, key, checksHost } }
}

function variableOf (name: Name): Given & { readonly value: string } {
  const typed = settingVariable(name)
  return { value: process.env[typed] ?? '', from: typed, typed }
}

function noteIgnored (names: readonly Name[], reason: string): void {
  for (const name of names) printNote(`note: ${settingVariable(name)} is ignored, because ${reason}`)
}

function checked (address: Given, names: readonly Name[]): RegistryAccess | undefined {
  const given = new Map<string, Given>(names.map(name => [name, variableOf(name)])).set('schemaRegistryUrl', address)
  const problems: string[] = []
  const values = checkValues(registrySettings, given, problems)
  if (problems.length === 0) problems.push(...registryProblems(values))
  if (problems.length > 0) throw new ConfigError(problems)
  return registryAccessOf(values)
}
