/** The parts that all client commands share: flags, configuration file, log, connection and error handling. */
import { existsSync, readFileSync } from 'node:fs'
import { SeveralCauses } from '../storage/objects/backup-error.ts'
import { formatAddress, parseBroker } from '../base/address.ts'
import { type ClientConfig, loadClient, type LoadedClientConfig } from '../config/client-config.ts'
import type { ConfigFile } from '../config/config-file.ts'
import { brokerVariable } from '../config/config.ts'
import { expandHome } from '../config/home-path.ts'
import { maxInt32 } from '../config/setting.ts'
import type { LogOutput, Logger } from '../base/logging/logger.ts'
import { decodeText } from '../base/text/text-encoding.ts'
import { missingUnit } from '../base/text/units.ts'
import type { Cluster } from '../client/cluster/cluster.ts'
import { isProperties } from './arguments.ts'
import { CliError, describeFailure, type FailurePlace, usageError } from './failure.ts'
import type { Credentials, RegistryProfile } from './profiles/profile.ts'
import type { NamedBrokers, ProfileFlags } from './profiles/target.ts'
import { printNote } from './terminal/output.ts'

/** This file is read, except for its `command`, if it exists and no --config is given. */
export const defaultConfigFile = 'configs/client.json'

export interface ClientFlags extends ProfileFlags {
  readonly broker?: string[]
  /** The files that were named: at most one of settings, and one of Kafka's properties. */
  readonly config?: readonly string[]
  /** Topic settings, each in the form `name=value`. */
  readonly set?: readonly string[]
  readonly clientRack?: string
  readonly log?: string
  readonly timeout?: string
  readonly topic?: string
  readonly partition?: string
  readonly message?: string
  readonly offset?: string
  readonly count?: string
  readonly partitions?: string
  readonly replicas?: string
  readonly file?: string
  readonly key?: string
  readonly tombstone?: boolean
  readonly compression?: string
  readonly acks?: string
  readonly follow?: boolean
  readonly committed?: boolean
  readonly json?: boolean
  readonly internal?: boolean
  readonly yes?: boolean
}

export function readConfigFile (path: string): ConfigFile {
  try {
    return { text: decodeText(readFileSync(expandHome(path))), name: path }
  } catch (error) {
    throw new CliError(`cannot read the configuration ${path}: ${(error as Error).message}`)
  }
}

export interface Session {
  readonly config: ClientConfig & Pick<FailurePlace, 'targetFlags' | 'profile' | 'caKey' | 'defaultBrokers'>
  /** The settings that were set explicitly, by a flag, an environment variable or the configuration file. */
  readonly given: LoadedClientConfig['given']
  readonly cluster: Cluster
  /** Returns a client for a command that may wait for hours; see {@link lastingLimits}. Its callers must retry. */
  readonly lastingCluster: () => Cluster
  /** The credentials with which `cluster` connects. */
  readonly credentials: Credentials
  /** The client's logger, or undefined if no log file is configured. */
  readonly logger: Logger | undefined
  /** The schema registry that the profile names. */
  readonly registry: RegistryProfile | undefined
  /** Aborted when the command has ended. */
  readonly ended: AbortSignal
}

export const clientConfig = (flags: ClientFlags): ClientConfig => loadConfig(flags).config

function loadConfig (flags: ClientFlags): LoadedClientConfig {
  const named = flags.config?.findLast(path => !isProperties(path))
  const path = named ?? (existsSync(defaultConfigFile) ? defaultConfigFile : undefined)
  const { broker, log, timeout, topic, partition, message, offset, count, partitions, replicas } = flags
  return loadClient(
    {
      brokerAddrs: broker?.join(','),
      logFile: log,
      timeoutMs: timeout,
      // The configuration has room for only one topic. Commands that take several read them directly from the flags.
      topic: Array.isArray(topic) ? undefined : topic,
      partition,
      message,
      offset,
      count,
      partitions,
      replicas
    },
    path === undefined ? undefined : readConfigFile(path),
    process.env,
    named !== undefined
  )
}

/**
 * Runs a client command.
 * @throws CliError  with a one-line description of the failure
 */
export async function withSession (
  name: string,
  flags: ClientFlags,
  run: (session: Session) => Promise<void>
): Promise<void> {
  const files = flags.config ?? []
  const properties = new Set([flags.commandConfig ?? [], files.filter(isProperties)].flat())
  if (properties.size > 1 || new Set(files.filter(path => !isProperties(path))).size > 1) {
    throw usageError("only one --config file and one file of Kafka's properties can be read; leave the others out")
  }
  const problem = missingUnit(flags.timeout, 'setting')
  if (problem !== undefined) throw usageError(`--timeout: ${problem}`)
  const loaded = loadConfig(flags)
  for (const warning of loaded.warnings) console.error(`ringmq: ${warning}`)
  // Imported lazily, because `ringmq broker` does not need the client.
  const [{ Cluster }, { chooseTarget }, { credentialsOf, securityOptions }] = await Promise.all([
    import('../client/cluster/cluster.ts'),
    import('./profiles/target.ts'),
    import('./profiles/profile.ts')
  ])
  const [commandConfig] = properties
  const target = chooseTarget({ profile: flags.profile, commandConfig }, namedBrokers(flags, loaded))
  const config = {
    ...loaded.config,
    brokerAddrs: target.brokers,
    targetFlags: target.flags,
    profile: target.profile?.label,
    caKey: target.profile?.caKey,
    defaultBrokers: target.skipped?.brokers
  }
  const credentials = await credentialsOf(target.profile)
  const brokers = config.brokerAddrs.map(parseBroker)
  const { timeoutMs } = config
  const options = { brokers, timeoutMs, rack: flags.clientRack, ...securityOptions(credentials) }
  const cluster = new Cluster(options)
  let lasting: Cluster | undefined
  const lastingCluster = (): Cluster => (lasting ??= new Cluster({ ...options, ...lastingLimits(timeoutMs) }))
  const log = config.logFile === '' ? undefined : await openClientLog(config.logFile)
  const logger = log?.logger
  const [registry, ended] = [target.profile?.registry, new AbortController()]
  try {
    logger?.info({ command: name, brokers: config.brokerAddrs, topic: config.topic }, 'command started')
    await run({
      config,
      given: loaded.given,
      cluster,
      lastingCluster,
      credentials,
      logger,
      registry,
      ended: ended.signal
    })
    logger?.info({ command: name }, 'command done')
  } catch (error) {
    logger?.error({ command: name, error }, 'command failed')
    // A CliError would put all its causes on one line.
    if (error instanceof SeveralCauses) throw error
    const isCluster = (lasting ?? cluster).brokerCount > 1
    const isWriting = ['produce', 'delay send', 'schedule set'].includes(name)
    const { text, code } = describeFailure(error, { ...placeOf(config), isCluster, isWriting })
    throw new CliError(text, code)
  } finally {
    ended.abort()
    cluster.close()
    lasting?.close()
    await log?.close()
  }
}

/**
 * A router may forget a connection without telling either end. The client gives one up after a third of the timeout,
 * if a new one works. The broker may only have been slow, so that time is added, and the retry gets the whole timeout.
 */
const lastingLimits = (timeoutMs: number) => ({
  responseTimeoutMs: Math.ceil(timeoutMs / 3),
  patienceMs: timeoutMs,
  timeoutMs: Math.min(Math.ceil(timeoutMs * 1.4), maxInt32)
})

function namedBrokers ({ broker }: ClientFlags, { config, given }: LoadedClientConfig): NamedBrokers {
  const list = config.brokerAddrs
  if (broker !== undefined) return { list, from: 'flag' }
  return { list, from: process.env[brokerVariable] ? 'variable' : given.has('brokerAddrs') ? 'file' : 'default' }
}

export const placeOf = (
  { brokerAddrs, topic, timeoutMs, targetFlags, profile, caKey, defaultBrokers }: Session['config']
): FailurePlace => ({
  targetFlags,
  profile,
  caKey,
  defaultBrokers,
  brokers: brokerAddrs.map(address => formatAddress(parseBroker(address))),
  topic,
  timeoutMs
})

async function openClientLog (path: string): Promise<LogOutput> {
  const { openLog } = await import('../base/logging/logger.ts')
  try {
    return openLog({ level: 'info', file: { path, maxBytes: 100e6, maxBackups: 3, maxAgeMs: 0, compress: false } })
  } catch (error) {
    throw new CliError((error as Error).message)
  }
}

export function requireTopic (config: ClientConfig): string {
  if (config.topic === '') throw usageError('no topic named; use --help for examples')
  return config.topic
}

/** Call it after a result that rests on the metadata. */
export function noteDoubt ({ lookups }: Session['cluster'], consequence = 'this is only the last known state'): void {
  if (lookups.isInDoubt) printNote(`note: no broker that responds is in touch with a controller, so ${consequence}`)
}
