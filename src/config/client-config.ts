/** The settings of the client commands. They come from a file (`client.json`), and flags override them. */
import { type ConfigFile, readConfigFile } from './config-file.ts'
import { brokerVariable, unknownVariables } from './config.ts'
import {
  brokers,
  checkValues,
  ConfigError,
  suspiciousValues,
  duration,
  type Given,
  integer,
  maxInt32,
  missingUnits,
  mistakenPlaces,
  oneOf,
  path,
  setting,
  text,
  type Values
} from './setting.ts'

const clientCommands = [
  'create-topic',
  'list-topics',
  'describe-topic',
  'delete-topic',
  'produce',
  'consume'
] as const

const startOffset = text('a number from 0, earliest, latest, or -1 for unset')

export const clientSettings = {
  brokerAddrs: setting('broker_addrs', '127.0.0.1:9092', brokers, 'Bootstrap brokers; the default port is 9092'),
  timeoutMs: setting('timeout', '10s', duration(1), 'Request timeout'),
  logFile: setting('log_file', '', path('a file, or empty'), "File for the client's log lines"),
  commandType: setting(
    'command.type',
    '',
    oneOf('', ...clientCommands),
    'Command to run when none is named on the command line'
  ),
  topic: setting('command.topic', '', text('a topic name'), 'Topic'),
  partition: setting(
    'command.partition',
    -1,
    integer(-1, maxInt32),
    'Partition; -1: any when producing, all when consuming'
  ),
  message: setting('command.message', '', text('text', 0, Infinity), 'Text of the message'),
  offset: setting('command.offset', -1, startOffset, 'First offset to consume'),
  count: setting(
    'command.count',
    -1,
    integer(-1, Number.MAX_SAFE_INTEGER),
    'Number of messages; -1: one when producing, all when consuming'
  ),
  partitions: setting(
    'command.partitions',
    1,
    integer(1, 100_000),
    "Partitions of a new topic; if unset, the broker's default",
    { shownDefault: 'unset' }
  ),
  replicas: setting(
    'command.replicas',
    1,
    integer(1, 1000),
    "Replicas of a new topic; if unset, the broker's default",
    { shownDefault: 'unset' }
  )
} as const

export type ClientConfig = Values<typeof clientSettings>

/** The command-line flag for each setting whose flag is not named after the setting. */
const flagNames: Readonly<Record<string, string>> = { brokerAddrs: 'broker', timeoutMs: 'timeout', logFile: 'log' }

type ClientFlags = Partial<Record<keyof typeof clientSettings, unknown>>
type Environment = Readonly<Record<string, string | undefined>>

export interface LoadedClientConfig {
  readonly config: ClientConfig
  /** Where each explicitly given setting came from (a flag, the environment or the file), by setting name. */
  readonly given: ReadonlyMap<string, string>
  readonly warnings: readonly string[]
}

/**
 * Reads the client's settings. Precedence: flag, environment, file, default.
 *
 * @param flags  the values by setting name; undefined for a flag that was not given
 * @param isNamed  whether the user has named the file. Otherwise its `command` must not choose a topic or a count.
 * @throws ConfigError
 */
export function loadClient (
  flags: ClientFlags,
  file: ConfigFile | undefined,
  environment: Environment,
  isNamed = true
): LoadedClientConfig {
  const problems: string[] = []
  const warnings: string[] = []
  const given = file === undefined ? new Map<string, Given>() : readConfigFile(file, clientSettings, problems, warnings)
  for (const [name, { key }] of Object.entries(clientSettings)) {
    if (!isNamed && key.startsWith('command.')) given.delete(name)
  }
  const fromVariable = environment[brokerVariable]
  if (fromVariable === '' && flags.brokerAddrs === undefined) {
    warnings.push(`${brokerVariable}: empty, so it is ignored`)
  }
  if (fromVariable !== undefined && fromVariable !== '') {
    given.set('brokerAddrs', { value: fromVariable, from: `environment ${brokerVariable}`, typed: brokerVariable })
  }
  for (const [name, value] of Object.entries(flags)) {
    if (value !== undefined) given.set(name, { value, from: 'the command line', typed: `--${flagNames[name] ?? name}` })
  }
  const config = checkValues(clientSettings, given, problems)
  const mistakes = mistakenPlaces(clientSettings, given)
  problems.push(...mistakes.problems, ...missingUnits(clientSettings, given))
  warnings.push(...mistakes.warnings)
  if (problems.length > 0) throw new ConfigError(problems)
  warnings.push(...unknownVariables(environment), ...suspiciousValues(clientSettings, given))
  return {
    // Node.js would fire a longer timer at once.
    config: { ...config, timeoutMs: Math.min(config.timeoutMs, maxInt32) },
    given: new Map([...given].map(([name, { from }]) => [name, from])),
    warnings
  }
}
