/** Implements `profile add`, `list` and `remove`, which edit the user's profiles.yaml. */
import { existsSync } from 'node:fs'
import type { Given } from '../../config/setting.ts'
import { isProperties } from '../arguments.ts'
import { commandLine } from '../command-line.ts'
import { CliError, usageError } from '../failure.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'
import { reject } from '../terminal/times.ts'
import {
  checkedProfile,
  isProfileName,
  profilesPath,
  type ProfileValues,
  savedProfileNames,
  saveProfile
} from './profile-file.ts'
import { findProfile, findProfileValues, noSuchProfile } from './target.ts'

interface AddFlags extends Partial<Omit<ProfileValues, 'brokers'>> {
  readonly from?: string
  readonly ifNotExists?: boolean
  readonly broker?: readonly string[]
}

const loginKeys = [
  'certFile',
  'keyFile',
  'keystoreFile',
  'keyPasswordFile',
  'mechanism',
  'username',
  'passwordFile',
  'tokenFile'
]

export function addProfile (name: string, { from, broker, ifNotExists, ...flags }: AddFlags): void {
  if (!isProfileName(name)) reject('the name', name, '1 to 64 letters, digits, "_" or "-"')
  if (savedProfileNames().includes(name)) {
    if (ifNotExists === true) return printLine(`profile ${name} exists already`)
    throw new CliError(`profile ${name} exists already; first use: ${commandLine(`profile remove ${name}`)}`)
  }
  if (from === undefined && broker === undefined) {
    throw usageError('no brokers named; use --broker HOST:PORT or --from FILE')
  }
  // If the flags name an identity, no login keys are copied from --from, so the old login is not used by accident.
  const hasIdentity = (flags.username ?? flags.certFile ?? flags.keystoreFile ?? flags.tokenFile) !== undefined
  const inherited = Object.entries(from === undefined ? {} : baseProfile(from))
    .filter(([key, value]) => value !== '' && value !== false && !(hasIdentity && loginKeys.includes(key)))
  const typed = Object.entries({ ...flags, ...broker === undefined ? {} : { brokers: broker.join(',') } })
  const given = [...inherited, ...typed].map((
    [key, value]
  ): [string, Given] => [key, { value, from: 'the command line' }])
  const values = checkedProfile(new Map(given), `profile ${name}`, process.cwd())
  const { caFile, certFile, keyFile, keystoreFile, keyPasswordFile, passwordFile } = values
  const missing = [caFile, certFile, keyFile, keystoreFile, keyPasswordFile, passwordFile]
    .find(file => file !== '' && !existsSync(file))
  if (missing !== undefined) throw usageError(`there is no file ${missing}`)
  saveProfile(name, values)
  const flag = name === 'default' ? '' : ` --profile ${name}`
  printLine(`saved profile ${name} in ${profilesPath()}; try it with: ${commandLine(`whoami${flag}`)}`)
}

function baseProfile (word: string): ProfileValues {
  if (isProperties(word)) {
    reject('--from', word, "a YAML file; --profile reads Kafka's properties as they are")
  }
  return findProfileValues(word)
}

export function listProfiles ({ json }: { readonly json?: boolean }): void {
  const profiles = savedProfileNames().filter(isProfileName).map(name => {
    const { brokers, tls, sasl } = findProfile(name)
    const mechanism = sasl?.mechanism ?? ((tls?.cert ?? tls?.keystore) === undefined ? 'none' : 'certificate')
    return { name, brokers, tls: tls !== undefined, mechanism, username: sasl?.username ?? null }
  })
  if (json === true) return printJson(profiles)
  if (profiles.length === 0) {
    return printLine(`no profiles yet; save one with: ${commandLine('profile add NAME --from FILE')}`)
  }
  const table = new Table(['profile', 'brokers', 'TLS', 'login', 'user'])
  for (const { name, brokers, tls, mechanism, username } of profiles) {
    table.push([name, brokers.join(', '), tls ? 'yes' : 'no', mechanism, username ?? ''])
  }
  console.log(table.toString())
}

export function removeProfile (name: string): void {
  if (!savedProfileNames().includes(name)) throw noSuchProfile(name)
  saveProfile(name, undefined)
  printLine(`removed profile ${name}`)
}
