/**
 * Reads the values of the settings in broker-settings.ts, and checks them alone and together. Precedence: flag,
 * environment, file, the image's default, default.
 */
import { type BrokerConfig, type SettingName, settings } from './broker-settings.ts'
import { type ConfigFile, readConfigFile } from './config-file.ts'
import { coordinatorProblems } from './coordinator-settings.ts'
import { kafkaHint, settingHint } from './kafka-names.ts'
import { listenersOf } from './listeners.ts'
import { monitorProblems } from './monitor-settings.ts'
import { registryProblems } from './registry-settings.ts'
import { restoreProblems } from './restore-settings.ts'
import { missingSecuritySettings } from './security-settings.ts'
import {
  checkValues,
  ConfigError,
  type Given,
  missingUnits,
  mistakenPlaces,
  type Setting,
  suspiciousValues,
  withoutEffect
} from './setting.ts'
import { startProblems } from './start-problems.ts'
import { isWildcard, parseAddress } from '../base/address.ts'
import { editDistance, words } from '../base/text/nearest.ts'

export { type BrokerConfig, ConfigError, type SettingName, settings }

export const settingNames = Object.keys(settings) as readonly SettingName[]
export const nameOfKey = (key: string): SettingName => settingNames.find(name => settings[name].key === key)!
export const settingFlag = (name: SettingName): string =>
  '--' + (settings[name].short ?? settings[name].key).replaceAll(/[._]/g, '-')
const variableOf = (key: string): string => 'RINGMQ_' + key.replaceAll('.', '_').toUpperCase()
export const settingVariable = (name: SettingName): string => variableOf(settings[name].key)
/** The environment variable that lists the bootstrap brokers of client commands. */
export const brokerVariable = 'RINGMQ_BROKER'
const nameByVariable = new Map(settingNames.flatMap(name => {
  const { key, short = key } = settings[name]
  return [[variableOf(key), name], [variableOf(short), name]]
}))
/** The variables with which an image replaces a default. An empty one replaces nothing. */
export const imageVariables = { bindAddr: 'RINGMQ_DEFAULT_BIND_ADDR', dataDir: 'RINGMQ_DEFAULT_DATA_DIR' } as const

export interface ConfigSources {
  /** Values of flags by setting name. */
  readonly flags?: Partial<Record<SettingName, unknown>>
  readonly environment?: Readonly<Record<string, string | undefined>>
  readonly file?: ConfigFile | undefined
}

export interface LoadedConfig {
  readonly config: BrokerConfig
  /** Where each explicitly given setting came from: a flag, an environment variable or a line of the file. */
  readonly given: ReadonlyMap<SettingName, string>
  /** Warnings about values that are allowed but probably not intended. */
  readonly warnings: readonly string[]
}

/**
 * Merges and validates the settings of all sources.
 * @throws ConfigError  names each invalid key, its value and the allowed values
 */
export function loadConfig (sources: ConfigSources): LoadedConfig {
  const problems: string[] = []
  const warnings: string[] = []
  const given = sources.file === undefined
    ? new Map<string, Given>()
    : readConfigFile(sources.file, settings, problems, warnings, settingHint)
  readEnvironment(sources.environment ?? {}, given, problems, warnings)
  for (const [name, value] of Object.entries(sources.flags ?? {})) {
    if (value !== undefined) {
      given.set(name, { value, from: settingFlag(name as SettingName), typed: settingFlag(name as SettingName) })
    }
  }
  const mistakes = mistakenPlaces(settings, given)
  const config = check(given, [...problems, ...mistakes.problems, ...missingUnits(settings, given)])
  const refusals = startProblems(config, name => given.has(name))
  if (refusals.length > 0) throw new ConfigError(refusals)
  const places = new Map([...given].map(([name, { from }]) => [name as SettingName, from]))
  warnings.push(
    ...unusedSettings(places),
    ...mistakes.warnings,
    ...suspiciousValues(settings, given)
  )
  return { config, given: places, warnings }
}

/**
 * Returns a complete configuration for an embedded broker, with defaults for the options that are left out. A number is
 * in the unit that the option's name ends with, so a validated configuration passes through unchanged.
 *
 * @throws ConfigError
 */
export function brokerConfig (options: Partial<Record<SettingName, unknown>> = {}): BrokerConfig {
  const problems: string[] = []
  const given = new Map<string, Given>()
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(settings, name)) {
      problems.push(`${name}: unknown option${settingHint(name, settingNames, nameOfKey)}`)
    } else if (value !== undefined) {
      given.set(name, { value: withUnit(value, settings[name as SettingName].unit), from: `option ${name}` })
    }
  }
  return check(given, problems)
}

/** Returns a warning for each setting that was given but has no effect. */
function unusedSettings (given: ReadonlyMap<SettingName, string>): string[] {
  return [...given].flatMap(([name, from]) => {
    const { key, unused }: Setting = settings[name]
    return unused === undefined
      ? []
      : [`${key} (from ${from}) is accepted but ${withoutEffect(unused).replaceAll('`', '')}`]
  })
}

/**
 * Returns a warning for each option of an embedded broker that has no effect or a suspicious value.
 * @throws ConfigError  if a small retention lacks its unit
 */
export function optionWarnings (options: object): string[] {
  const known = Object.entries(options).filter(([name, value]) => Object.hasOwn(settings, name) && value !== undefined)
  const places = new Map(known.map(([name]) => [name as SettingName, `option ${name}`]))
  const given = new Map(known.map(([name, value]) => [name, { value, from: `option ${name}`, typed: name }]))
  const ambiguous = missingUnits(settings, given)
  if (ambiguous.length > 0) throw new ConfigError(ambiguous)
  const { problems, warnings } = mistakenPlaces(settings, given)
  return [...unusedSettings(places), ...problems, ...warnings, ...suspiciousValues(settings, given)]
}

const withUnit = (value: unknown, unit: string | undefined): unknown =>
  typeof value === 'number' && value >= 0 && unit !== undefined ? `${value}${unit}` : value

function check (given: ReadonlyMap<string, Given>, problems: string[]): BrokerConfig {
  const config = checkValues(settings, given, problems)
  const { raftHeartbeatRtt: heartbeat, raftElectionRtt: election } = config
  // A setting that failed its own validation is undefined here, so these checks do not report it again.
  if (election <= heartbeat) {
    problems.push(
      `raft.election_rtt: ${election} is not allowed; allowed: more than raft.heartbeat_rtt, which is ${heartbeat}`
    )
  }
  if (config.discoveryType !== undefined && config.discoveryEndpoints !== undefined) checkDiscovery(config, problems)
  if (problems.length === 0) {
    problems.push(...missingSecuritySettings(config), ...monitorProblems(config), ...coordinatorProblems(config))
    problems.push(...restoreProblems(config), ...registryProblems(config))
  }
  if (problems.length > 0) throw new ConfigError(problems)
  const hasJobsListener = listenersOf({ ...config, jobsPort: 0 }).some(({ protocol }) => protocol === 'jobs')
  const effective = {
    ...config,
    ...!given.has('jobsPort') && (config.securityMode === 'on' || hasJobsListener) && { jobsPort: 0 },
    ...!given.has('compressionEnabled') && given.has('compressionType') && { compressionEnabled: true },
    // By default, the session timeout is at least the election timeout. With a shorter one, an unresponsive broker
    // would lose its partitions before the election timeout had passed.
    ...!given.has('brokerSessionMs') && { brokerSessionMs: Math.max(config.brokerSessionMs, electionTimeoutMs(config)) }
  }
  const collisions = raftPortProblems(effective)
  if (collisions.length > 0) throw new ConfigError(collisions)
  return effective
}

/** Returns how long followers wait for a silent leader. @internal */
export const electionTimeoutMs = (config: BrokerConfig): number => config.raftRttMs * config.raftElectionRtt

function checkDiscovery (
  { discoveryType, discoveryEndpoints, raftAddr, dataDir }: BrokerConfig,
  problems: string[]
): void {
  const byEtcd = discoveryType === 'etcd'
  if (byEtcd && discoveryEndpoints.length === 0) {
    problems.push(
      'discovery.endpoints: "" is not allowed; allowed: at least one address of etcd, as discovery.type is etcd'
    )
  }
  if (!byEtcd && discoveryEndpoints.length === 0) return
  if (!byEtcd && discoveryEndpoints.some(endpoint => endpoint.startsWith('https://'))) {
    problems.push(
      'discovery.endpoints: https:// is only for etcd; write the raft_addr of each broker as HOST:PORT, ' +
        'and security.mode encrypts the links'
    )
  }
  const cause = `as ${byEtcd ? 'discovery.type is etcd' : 'discovery.endpoints names other brokers'}`
  if (raftAddr === '') problems.push(`raft_addr: "" is not allowed; allowed: HOST:PORT, ${cause}`)
  if (dataDir === 'memory') {
    problems.push(
      `data_dir: "memory" is not allowed; allowed: a folder, ${cause}: a voter must store its votes on disk`
    )
  }
}

/** Matches the variables that Kubernetes sets for a service named ringmq, and Docker for such a link. */
const serviceVariable =
  /^RINGMQ_(\w+_)?(SERVICE_(HOST|PORT)(_\w+)?|PORT_\d+_(TCP|UDP)(_\w+)?|PORT=(tcp|udp):.*|NAME=\/.*|ENV_\w+)(=|$)/

function readEnvironment (
  environment: Readonly<Record<string, string | undefined>>,
  given: Map<string, Given>,
  problems: string[],
  warnings: string[]
): void {
  for (const [variable, value] of Object.entries(environment)) {
    const name = nameByVariable.get(variable)
    if (value === undefined) continue
    if (name === undefined) {
      for (const line of unknownVariables({ [variable]: value })) {
        if (resemblesSetting(variable)) problems.push(line)
        else warnings.push(line)
      }
    } else if (serviceVariable.test(`${variable}=${value}`)) {
      warnings.push(`${variable}: ignored, because ${value} is the address of a Kubernetes service, and not a setting`)
    } else {
      const before = given.get(name)
      if (before?.typed !== undefined && before.value !== value) {
        throw new ConfigError([`${variable} contradicts ${before.typed}; keep one of them`])
      }
      given.set(name, { value, from: `environment ${variable}`, typed: variable })
    }
  }
  for (const [name, variable] of Object.entries(imageVariables)) {
    const value = environment[variable]
    if (value && !given.has(name)) given.set(name, { value, from: `environment ${variable}`, typed: variable })
  }
}

/** The variables that only client commands read. */
const clientVariables = [brokerVariable, 'RINGMQ_PROFILE', 'RINGMQ_PASSWORD', 'RINGMQ_TOKEN']

/** Returns a message for each `RINGMQ_` variable that neither a broker nor a client command reads. */
export function unknownVariables (environment: Readonly<Record<string, string | undefined>>): string[] {
  return Object.entries(environment)
    .filter(([variable, value]) =>
      variable.startsWith('RINGMQ_') && !clientVariables.includes(variable) && !nameByVariable.has(variable) &&
      !Object.values<string>(imageVariables).includes(variable) && !serviceVariable.test(`${variable}=${value}`)
    )
    .map(([variable]) =>
      `${variable}: unknown environment variable${
        settingHint(variable, [...nameByVariable.keys(), ...clientVariables], variableOf)
      }`
    )
}

/**
 * Whether an unknown variable is a setting with a typing error, without its section, or under Kafka's name. The test is
 * narrower than that for a hint, because programs in the same environment have variables such as RINGMQ_URL.
 */
function resemblesSetting (variable: string): boolean {
  const typed = words(variable).slice(1).join('')
  const errorsMax = Math.min(2, (typed.length - 1) / 3)
  return kafkaHint(variable, variableOf) !== undefined || nameByVariable.keys().some(known => {
    const parts = words(known).slice(1)
    return editDistance(typed, parts.join('')) <= errorsMax || (parts.length > 2 && typed === parts.slice(1).join(''))
  })
}

interface Ports {
  readonly raftAddr: string
  readonly bindAddr: string
  readonly bindPort: number
  readonly jobsPort: number
}

const resolved = (host: string): string => host === 'localhost' ? '127.0.0.1' : host

/** Finds clients' ports that collide with `raft_addr`. The links open last, and would retry for ever. */
function raftPortProblems ({ raftAddr, bindAddr, bindPort, jobsPort }: Ports): string[] {
  const raft = parseAddress(raftAddr)
  if (raft === undefined || raft.port === 0) return []
  // Two network interfaces can each have the same port.
  if (resolved(raft.host) !== resolved(bindAddr) && !isWildcard(raft.host) && !isWildcard(bindAddr)) return []
  return Object.entries({ bind_port: bindPort, jobs_port: jobsPort }).filter(([, port]) => port === raft.port)
    .map(([key]) => `raft_addr: port ${raft.port} is not allowed, because ${key} has it too; change one of them`)
}
