/**
 * Reads and writes profiles as YAML: a file with one profile, or the user's list of named profiles. They name the files
 * that hold secrets, and contain none themselves. Paths are relative to the YAML file.
 */
import { existsSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { type ConfigFile, readConfigFile, topLevelKeys, withTopLevelKey } from '../../config/config-file.ts'
import { registryAccessOf, registryProblems, registrySettings } from '../../config/registry-settings.ts'
import {
  boolean,
  brokers,
  checkValues,
  ConfigError,
  type Given,
  oneOf,
  path,
  type Setting,
  setting,
  text,
  type Values
} from '../../config/setting.ts'
import { hasFileModes } from '../../storage/disk/systems.ts'
import { type SaslMechanism, saslMechanisms } from '../../security/sasl/mechanisms.ts'
import { readText, replaceFiles } from '../secret-files.ts'
import { holdsProperties } from './kafka-properties.ts'
import type { Profile } from './profile.ts'
import type { Source } from './tls-credentials.ts'

const file = path('a file')
const mechanisms = oneOf('', ...saslMechanisms.map(name => name.toLowerCase()))

const settings = {
  brokers: setting('broker_addrs', '', brokers, 'Brokers to connect to; no others get the credentials'),
  tls: setting('tls.enabled', false, boolean, 'Use TLS; any other tls key implies it'),
  caFile: setting('tls.ca_file', '', file, "The brokers' CA; by default those that Node.js trusts"),
  certFile: setting('tls.cert_file', '', file, 'Client certificate'),
  keyFile: setting('tls.key_file', '', file, 'Private key of the client certificate'),
  keystoreFile: setting('tls.keystore_file', '', file, 'Client certificate and key as PKCS #12'),
  keyPasswordFile: setting('tls.key_password_file', '', file, 'The password of the key or the key store'),
  serverName: setting('tls.server_name', '', text('a host name'), "The name in the brokers' certificates"),
  mechanism: setting(
    'sasl.mechanism',
    '',
    mechanisms,
    'SASL mechanism; by default SCRAM-SHA-256, or OAUTHBEARER with a token file'
  ),
  username: setting('sasl.username', '', text('a user name'), 'User name'),
  passwordFile: setting(
    'sasl.password_file',
    '',
    file,
    'File with the password; without it, `RINGMQ_PASSWORD` or a prompt gives the password'
  ),
  tokenFile: setting('sasl.token_file', '', file, 'File with an OAuth token, in place of `RINGMQ_TOKEN`'),
  allowPlaintext: setting('sasl.allow_plaintext', false, boolean, 'Send a password or token without TLS'),
  ...registrySettings
} as const

/** The settings of a profile, with absolute paths. An empty string means that the setting is not given. */
export type ProfileValues = Values<typeof settings>
export { settings as profileSettings }

/** Whether a word is a profile's name. Names have no dot or slash, so that --profile can tell them from paths. */
export const isProfileName = (word: string): boolean => /^[\w-]{1,64}$/.test(word)

export const profilesPath = (): string =>
  join(process.env.XDG_CONFIG_HOME || join(homedir(), '.config'), 'ringmq', 'profiles.yaml')

/** Reads a file that has one profile. @throws ConfigError */
export function readProfileFile (path: string, text = readText(path, 'the profile')): ProfileValues {
  if (holdsProperties(text)) throw new ConfigError([`${path}: it holds Kafka's properties; pass it as --profile`])
  const problems: string[] = []
  const given = readKeys({ name: path, text }, settings, problems)
  return checkedProfile(given, path, dirname(path), problems)
}

export const savedProfileNames = (): string[] => topLevelKeys(savedFile())

/** Reads a saved profile, or returns undefined if none has the name. Errors in other profiles are ignored. */
export function readSavedProfile (name: string): ProfileValues | undefined {
  const saved = savedFile()
  if (!topLevelKeys(saved).includes(name)) return undefined
  const prefixed = Object.entries(settings).map(([id, one]) => [id, { ...one, key: `${name}.${one.key}` }])
  const problems: string[] = []
  const given = readKeys(saved, Object.fromEntries(prefixed), problems)
  const own = problems.filter(problem => problem.startsWith(`${name}.`))
  return checkedProfile(given, `profile ${name} in ${saved.name}`, dirname(saved.name), own)
}

/** Adds a profile to the user's list, or removes it if `values` is undefined. Comments in the file are kept. */
export function saveProfile (name: string, values: ProfileValues | undefined): void {
  const keys = values && Object.fromEntries(
    Object.entries(settings).map(([id, { key }]) => [key, values[id as keyof ProfileValues]])
      .filter(([, value]) => value !== '' && value !== false)
  )
  replaceFiles([{ path: profilesPath(), text: withTopLevelKey(savedFile(), name, keys) }])
}

/** Reads a profile's keys. An empty one is an error, so that a blank tls.ca_file cannot silently turn TLS off. */
function readKeys (file: ConfigFile, known: Record<string, Setting>, problems: string[]): Map<string, Given> {
  const empty: string[] = []
  const given = readConfigFile(file, known, problems, empty)
  problems.push(...empty.map(warning => warning.replace(/, so .*/, '')))
  return given
}

function savedFile (): ConfigFile {
  const name = profilesPath()
  if (!existsSync(name)) return { name, text: '' }
  if (hasFileModes && (statSync(name).mode & 0o002) !== 0) {
    throw new ConfigError([`${name}: other users can change it, and so redirect passwords; use: chmod 600 ${name}`])
  }
  return { name, text: readText(name, 'the profiles') }
}

/**
 * Validates the keys of a profile.
 * @param folder the folder against which relative paths are resolved
 * @throws ConfigError lists the `problems` passed in, and any that are found here
 */
export function checkedProfile (
  given: ReadonlyMap<string, Given>,
  place: string,
  folder: string,
  problems: string[] = []
): ProfileValues {
  if (!given.has('brokers')) throw new ConfigError([...problems, `${place}: broker_addrs is missing`])
  const values = checkValues(settings, given, problems)
  for (const [name, { value }] of given) {
    if (value === '') problems.push(`${place}: ${settings[name as keyof ProfileValues].key} is empty`)
  }
  if (problems.length === 0) {
    const isOffByKey = given.has('tls') && !values.tls
    const problem = isOffByKey && usesTls(values)
      ? 'tls.enabled is false, but other tls keys are set'
      : conflict(values) ?? registryProblems(values)[0]
    if (problem !== undefined) problems.push(`${place}: ${problem}`)
  }
  if (problems.length > 0) throw new ConfigError(problems)
  const files = Object.entries(values).filter(([name, value]) => name.endsWith('File') && value !== '')
  return { ...values, ...Object.fromEntries(files.map(([name, file]) => [name, resolve(folder, file as string)])) }
}

const usesTls = ({ tls, caFile, certFile, keystoreFile, serverName }: ProfileValues): boolean =>
  tls || caFile !== '' || certFile !== '' || keystoreFile !== '' || serverName !== ''

function mechanismOf ({ mechanism, username, passwordFile, tokenFile }: ProfileValues): SaslMechanism | undefined {
  if (mechanism !== '') return mechanism.toUpperCase() as SaslMechanism
  return tokenFile !== '' ? 'OAUTHBEARER' : username !== '' || passwordFile !== '' ? 'SCRAM-SHA-256' : undefined
}

function conflict (values: ProfileValues): string | undefined {
  const { certFile, keyFile, username, passwordFile, tokenFile, allowPlaintext } = values
  const mechanism = mechanismOf(values)
  if ((certFile === '') !== (keyFile === '')) return 'a client certificate needs tls.cert_file and tls.key_file'
  if (certFile !== '' && values.keystoreFile !== '') return 'keep either tls.cert_file or tls.keystore_file'
  if (mechanism === undefined) return undefined
  if (mechanism === 'OAUTHBEARER' ? username !== '' || passwordFile !== '' : tokenFile !== '') {
    return 'a login has either a user name and a password, or a token'
  }
  if (mechanism !== 'OAUTHBEARER' && username === '') return 'sasl.username is missing'
  if (!mechanism.startsWith('SCRAM') && !usesTls(values) && !allowPlaintext) {
    return `${mechanism} without TLS exposes the secret; set tls.ca_file, tls.enabled or sasl.allow_plaintext`
  }
  return undefined
}

export function profileOf (label: string, values: ProfileValues): Profile {
  const source = (file: string): Source | undefined => file === '' ? undefined : { file }
  const { brokers, caFile, certFile, keyFile, serverName, username, passwordFile, tokenFile, allowPlaintext } = values
  const mechanism = mechanismOf(values)
  const files = {
    ca: source(caFile),
    cert: source(certFile),
    key: source(keyFile),
    keystore: source(values.keystoreFile),
    passphrase: source(values.keyPasswordFile)
  }
  return {
    label,
    brokers,
    isBound: true,
    caKey: settings.caFile.key,
    registry: registryAccessOf(values),
    tls: usesTls(values) ? { ...files, servername: serverName || undefined, checksHost: true } : undefined,
    sasl: mechanism &&
      { mechanism, username: username || undefined, secret: source(passwordFile || tokenFile), allowPlaintext }
  }
}
