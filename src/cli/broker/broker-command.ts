/** `ringmq broker` starts a broker in this process, suggests commands to try, and stops the broker on a signal. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { brokerRuntimeProblem } from '../../base/node-version.ts'
import { formatAddress } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import type { ConfigFile } from '../../config/config-file.ts'
import {
  type BrokerConfig,
  ConfigError,
  imageVariables,
  type LoadedConfig,
  loadConfig,
  nameOfKey,
  type SettingName,
  settingFlag,
  settingNames,
  settings
} from '../../config/config.ts'
import { kafkaHint } from '../../config/kafka-names.ts'
import { settingGroups } from '../../config/setting-groups.ts'
import { type Setting, withoutEffect } from '../../config/setting.ts'
import { type Command, Option } from 'commander'
import { collectStartGarbage } from '../../runtime/threads/start-garbage.ts'
import { readConfigFile } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import { isIgnored } from '../terminal/nohup.ts'
import { onStopSignal } from '../terminal/stop-signal.ts'
import { banner } from './banner.ts'
import { exitDespiteLookups, exitProcess, killProcess } from './end-process.ts'

/** The process exits if a shutdown makes no progress for this long. */
const closeMs = 10_000
/** How long to wait before collecting the garbage left by startup, because a restarted broker is busy at first. */
const garbageAfterMs = 2000
/** A repeated signal within this time is ignored, since one Ctrl-C may come from both the terminal and npm. */
const sameSignalMs = 500

export function addBrokerFlags (command: Command): Command {
  command.option('--config <file>', 'configuration file, YAML or JSON')
  for (const [heading, names] of settingGroups()) {
    for (const name of names) command.addOption(optionOf(name).helpGroup(`${heading}:`))
  }
  const { outputError } = command.configureOutput()
  return command.configureOutput({ outputError: (text, write) => outputError!(withHint(text), write) })
}

const usualGuesses = new Map([['--port', ' (Did you mean --bind-port?)'], ['--host', ' (Did you mean --bind-addr?)']])

/** Replaces Commander's suggestion of a similar flag if an unknown flag has the name that other servers use. */
function withHint (error: string): string {
  const flag = /unknown option '(--[\w.-]+)/.exec(error)?.[1] ?? ''
  const hint = usualGuesses.get(flag) ?? kafkaHint(flag, key => settingFlag(nameOfKey(key)))
  return hint === undefined ? error : `unknown option '${flag}'${hint}`
}

function optionOf (name: SettingName): Option {
  const { fallback, meaning, unused, shownDefault }: Setting = settings[name]
  const note = unused === undefined ? '' : `; ${withoutEffect(unused)}`
  const about = `${meaning} (default: ${shownDefault ?? (fallback === '' ? 'none' : fallback)}${note})`.replaceAll(
    '`',
    ''
  )
  return new Option(`${settingFlag(name)} ${typeof fallback === 'boolean' ? '[value]' : '<value>'}`, about)
}

/** The flags as commander parses them, by camel-case name. */
export type BrokerFlags = Readonly<Record<string, unknown>>

export function givenFlags (flags: BrokerFlags): Array<[name: SettingName, value: unknown]> {
  return settingNames.map(name => [name, flags[camelCase(settingFlag(name).slice(2))]] as [SettingName, unknown])
    .filter(([, value]) => value !== undefined)
}

/**
 * Returns the configuration that a broker with these flags would use in the current environment.
 * @throws ConfigError
 */
export function loadBrokerConfig (flags: BrokerFlags, file: ConfigFile | undefined): LoadedConfig {
  const loaded = loadConfig({ flags: Object.fromEntries(givenFlags(flags)), environment: process.env, file })
  const [named, usual] = [loaded.config.dataDir, process.env[imageVariables.dataDir]]
  // Images before 0.8.0 ignored the file's `data_dir`, so its folder may never have been used.
  if (usual && named !== 'memory' && holdsData(usual) && !holdsData(named)) {
    throw new ConfigError([
      `data_dir: ${named} holds no data, but ${usual} does; move that data, or set data_dir to ${usual}. ` +
      `To start without it, set the variable ${imageVariables.dataDir} to ${named}`
    ])
  }
  return loaded
}

const holdsData = (dataDir: string): boolean => existsSync(join(dataDir, 'meta', 'identity'))

export async function runBroker (flags: BrokerFlags): Promise<void> {
  if (brokerRuntimeProblem !== undefined) throw new CliError(brokerRuntimeProblem)
  const { config, given, warnings } = loadBrokerConfig(
    flags,
    typeof flags.config === 'string' ? readConfigFile(flags.config) : undefined
  )
  for (const warning of warnings) console.error(`ringmq: ${warning}`)
  // Handle stop signals during startup too, because PID 1 in a container ignores signals that have no handler.
  const allowSignals = onStopSignal(exitProcess)
  const { startBroker } = await import('../../broker/broker.ts')
  // Startup progress is printed only if the log goes to a file. Otherwise the log lines already show it.
  const logsToFile = config.logDir !== '' || config.loggingFile !== ''
  const onStartNews = (text: string): void => console.error(`ringmq: ${text}`)
  let isClean = true
  let late: NodeJS.Timeout | undefined
  const onFolderLost = (): void => {
    console.error(
      `ringmq: the data folder ${
        resolve(config.dataDir)
      } was removed or replaced; messages acknowledged since then are lost`
    )
    exitProcess(exitCode.folderLost)
  }
  const onRemoved = (reason: string): void => {
    console.error(`ringmq: ${reason}`)
    exitProcess(exitCode.rejected)
  }
  const stopping = new AbortController()
  let stopped: Promise<void> | undefined
  // A broker that has clients must stop cleanly, even while thousands of its partitions are still opening.
  const onServing = (): void => {
    stopped = closeOnSignal(async () => {
      late = setTimeout(() => {
        console.error(
          `ringmq: stopping made no progress for ${
            closeMs / 1000
          } s, so the process ends; acknowledged messages are safe, and the next start checks the logs`
        )
        exitProcess(1)
      }, closeMs)
      stopping.abort()
      await (await starting).close().finally(() => clearTimeout(late))
    })
    allowSignals()
  }
  const starting = startBroker(
    { ...config, lowerSecurity: flags.lowerSecurity === true },
    {
      mayMissJobs: !given.has('jobsPort'),
      sources: given,
      ownsProcess: true,
      // A thread that cannot be terminated would keep its partitions offline until a restart.
      onStuck: killProcess,
      onFolderLost,
      onUncleanStop: () => {
        isClean = false
      },
      onRemoved,
      onServing,
      signal: stopping.signal,
      onStopProgress: () => late?.refresh(),
      ...logsToFile ? { onStartNews } : {}
    }
  ).catch((error: NodeJS.ErrnoException) => {
    exitDespiteLookups()
    throw startFailure(error, config)
  })
  const broker = await starting
  if (!stopping.signal.aborted) console.log(banner(config, broker))
  // From here on, this thread only supervises the others, so free the memory that it needed for startup.
  setTimeout(collectStartGarbage, garbageAfterMs).unref()
  await stopped?.finally(exitDespiteLookups)
  if (!isClean) {
    throw new CliError(
      'not all logs could be closed, so start the broker again before any reboot; unless it has logged an error ' +
        'of the disk, it was still checking them after an interrupted run, or closing them took too long'
    )
  }
}

/**
 * Stops the broker at the first SIGTERM, SIGINT, SIGBREAK (Ctrl-Break on Windows) or SIGHUP (its terminal was closed),
 * and resolves when it has stopped. A second signal other than SIGHUP ends the process at once.
 */
function closeOnSignal (close: () => Promise<void>): Promise<void> {
  return new Promise((resolve, reject) => {
    let stoppingSinceMs: number | undefined
    const onSignal = (signal: NodeJS.Signals): void => {
      if (isIgnored(signal)) return
      const nowMs = systemClock.monotonicMs()
      if (stoppingSinceMs !== undefined) {
        if (signal !== 'SIGHUP' && nowMs - stoppingSinceMs > sameSignalMs) exitProcess(signal === 'SIGINT' ? 130 : 143)
        return
      }
      stoppingSinceMs = nowMs
      close().then(resolve, reject)
    }
    process.on('SIGTERM', onSignal).on('SIGINT', onSignal).on('SIGHUP', onSignal).on('SIGBREAK', onSignal)
  })
}

function startFailure (error: NodeJS.ErrnoException & { readonly port?: number }, config: BrokerConfig): CliError {
  if (error instanceof BackupError) return new CliError(`cannot restore: ${error.message}`, exitCode[error.problem])
  const port = error.port ?? config.bindPort
  const where = formatAddress({ host: config.bindAddr, port })
  const flag = port === config.jobsPort ? '--jobs-port' : port === config.bindPort ? '--bind-port' : '--thread-port'
  switch (error.code) {
    case 'EADDRINUSE':
      return new CliError(
        `cannot start: another program listens on ${where}; stop it, or choose another port with ${flag}`
      )
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return new CliError(
        `cannot start: ${config.bindAddr} is not an address of this machine; choose another with --bind-addr`
      )
    case 'ENOSPC':
    case 'EDQUOT':
      return new CliError(`cannot start: the disk of ${resolve(config.dataDir)} is full`)
    case 'EACCES':
      return new CliError(`cannot start: no permission (${error.message}); choose another --bind-port or --data-dir`)
    default:
      return new CliError(`cannot start: ${error.message}`)
  }
}

const camelCase = (name: string): string => name.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase())
