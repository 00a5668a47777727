/**
 * Decides which brokers a command connects to, and with which credentials. A profile's credentials go only to its own
 * brokers, so that neither a typing mistake nor a configs/client.json in the working folder can send them elsewhere.
 */
import { formatAddress, isLoopback, parseBroker } from '../../base/address.ts'
import { expandHome } from '../../config/home-path.ts'
import { suggestion } from '../../base/text/nearest.ts'
import { isProperties } from '../arguments.ts'
import { brokerFlag, commandLine, shellWord } from '../command-line.ts'
import { CliError, usageError } from '../failure.ts'
import { readText } from '../secret-files.ts'
import { holdsProperties, readKafkaProperties } from './kafka-properties.ts'
import {
  isProfileName,
  profileOf,
  type ProfileValues,
  readProfileFile,
  readSavedProfile,
  savedProfileNames
} from './profile-file.ts'
import type { Profile } from './profile.ts'

export interface ProfileFlags {
  readonly profile?: string | undefined
  readonly commandConfig?: string | undefined
}

/** The brokers that the command would use without a profile. */
export interface NamedBrokers {
  readonly list: readonly string[]
  readonly from: 'flag' | 'variable' | 'file' | 'default'
}

export interface Target {
  readonly brokers: readonly string[]
  readonly profile: Profile | undefined
  /** The profile `default`, if it does not apply because it is for other brokers. */
  readonly skipped?: Profile
  /** The flags, each after a space, with which a suggested command uses the same brokers and profile. */
  readonly flags: string
}

export function chooseTarget ({ profile: flagged, commandConfig }: ProfileFlags, named: NamedBrokers): Target {
  if (flagged !== undefined && commandConfig !== undefined) {
    throw usageError("use either --profile or Kafka's properties, not both")
  }
  const word = commandConfig ?? flagged ?? (process.env.RINGMQ_PROFILE || undefined)
  if (word === undefined) return defaultTarget(named)
  if (word === '') return { brokers: named.list, profile: undefined, flags: ` --profile ''${flagFor(named)}` }
  const profile = commandConfig === undefined ? findProfile(word) : readKafkaProperties(expandHome(word))
  // A variable may have been set for this command alone, so suggested commands get its value as a flag.
  const flags = ` ${commandConfig === undefined ? '--profile' : '--command-config'} ${shellWord(word)}`
  // --broker always overrides the profile's brokers. RINGMQ_BROKER does so only if the profile was not named on the
  // command line, or lists no brokers.
  const isNamed = named.from === 'flag' ||
    (named.from === 'variable' && ((commandConfig ?? flagged) === undefined || profile.brokers.length === 0))
  if (!isNamed) {
    if (profile.brokers.length > 0) return { brokers: profile.brokers, profile, flags }
    throw usageError(`${profile.label} has no bootstrap.servers; add --broker HOST:PORT`)
  }
  requireOwn(profile, named.list)
  return { brokers: named.list, profile, flags: flags + brokerFlag(named.list) }
}

const flagFor = ({ list, from }: NamedBrokers): string => from === 'default' ? '' : brokerFlag(list)

/** The profile `default` applies unless the command names other brokers. */
function defaultTarget (named: NamedBrokers): Target {
  const { list, from } = named
  const target = { brokers: list, flags: flagFor(named) }
  const values = readSavedProfile('default')
  const profile = values && profileOf('profile default', values)
  if (profile === undefined) return { ...target, profile }
  if (from === 'default') return { brokers: profile.brokers, profile, flags: '' }
  const isOwn = foreignBroker(profile, list, addressOf) === undefined
  return isOwn ? { ...target, profile } : { ...target, profile: undefined, skipped: profile }
}

/** @param word  the name of a saved profile, or the path of a YAML or properties file */
export function findProfile (word: string): Profile {
  const [label, path] = [`profile ${word}`, expandHome(word)]
  if (isProperties(word)) return readKafkaProperties(path)
  if (isProfileName(word)) return profileOf(label, findProfileValues(word))
  // The file may be a pipe, which can be read only once.
  const text = readText(path, 'the profile')
  return holdsProperties(text) ? readKafkaProperties(path, text) : profileOf(label, readProfileFile(path, text))
}

/** @param word  the name of a saved profile, or the path of a YAML file */
export function findProfileValues (word: string): ProfileValues {
  const values = isProfileName(word) ? readSavedProfile(word) : readProfileFile(expandHome(word))
  if (values === undefined) throw noSuchProfile(word)
  return values
}

export const noSuchProfile = (name: string): CliError =>
  usageError(`there is no profile ${name}${suggestion(name, savedProfileNames())}; see ${commandLine('profile list')}`)

/** Throws a CliError if the profile's credentials are restricted to its own brokers, and `brokers` has another. */
function requireOwn (profile: Profile, brokers: readonly string[]): void {
  // With TLS, only the host has to match, because the broker's certificate proves the host on any port.
  const foreign = foreignBroker(profile, brokers, profile.tls === undefined ? addressOf : hostOf)
  if (!profile.isBound || foreign === undefined) return
  throw usageError(
    `${profile.label} is for ${profile.brokers.join(', ')}, so its credentials are not sent to ${foreign}; ` +
      "add that broker to its broker_addrs, or use no profile: --profile ''"
  )
}

const addressOf = (broker: string): string => formatAddress(parseBroker(broker)).toLowerCase()

function hostOf (broker: string): string {
  const host = parseBroker(broker).host.toLowerCase()
  return isLoopback(host) ? 'localhost' : host
}

function foreignBroker (
  profile: Profile,
  brokers: readonly string[],
  keyOf: (broker: string) => string
): string | undefined {
  const own = new Set(profile.brokers.map(keyOf))
  return brokers.find(broker => !own.has(keyOf(broker)))
}
