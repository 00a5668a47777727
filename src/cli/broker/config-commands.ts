/** `config check` validates a file, and `config show` prints the effective settings of a broker or a client. */
import { clientSettings, loadClient } from '../../config/client-config.ts'
import { type BrokerConfig, settingFlag, settings } from '../../config/config.ts'
import { isClientFile } from '../../config/config-file.ts'
import { asWritten, type Setting, shownValue } from '../../config/setting.ts'
import { checkInterfaces } from '../../broker/main/check-interfaces.ts'
import { sizeBroker, thisMachine } from '../../broker/main/sizing.ts'
import { type BrokerFlags, givenFlags, loadBrokerConfig } from './broker-command.ts'
import { readConfigFile } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { usageError } from '../failure.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'

interface Loaded {
  readonly owner: 'broker' | 'client'
  readonly settings: Readonly<Record<string, Setting>>
  readonly config: Readonly<Record<string, unknown>>
  /** The source of each setting that was given, by setting name. */
  readonly given: ReadonlyMap<string, string>
}

/** If one of these is left out, the value in the cluster's metadata applies, which this command does not read. */
const remembered = new Set(['log.retention_ms', 'log.retention_bytes', 'offsets.retention_minutes'])

/** @throws ConfigError  lists all errors in the file */
export function checkConfig (path: string, flags: BrokerFlags): void {
  printLine(`${path} is a valid configuration of a ${load(path, flags).owner}`)
}

export async function showConfig (flags: BrokerFlags): Promise<void> {
  const { owner, settings, config, given } = load(flags.config as string | undefined, flags)
  const interfaces = owner === 'broker' ? await checkInterfaces(config as BrokerConfig) : undefined
  const shown = Object.entries(settings).map(([name, { key, unit }]) => ({
    key,
    value: shownValue(settings[name]!, config[name]),
    unit,
    from: given.get(name) ?? 'default',
    ...name === 'privateInterfacesOff' && { interfaces }
  }))
  if (flags.json === true) return printJson(shown)
  const table = new Table(['setting', 'value', 'from'])
  for (const { key, value, unit, from } of shown) {
    table.push([
      key,
      asWritten(value, unit),
      from === 'default' && remembered.has(key) ? 'default, or remembered' : from
    ])
  }
  console.log(table.toString())
  if (interfaces === undefined) return
  printLine(`a cluster remembers a retention that it was once given; see ${commandLine('cluster defaults')}`)
  const uses = new Table([`private interface of Node.js ${process.versions.node}`, 'state', 'reason'])
  for (const { name, state, reason = '' } of interfaces) uses.push([name, state, reason])
  console.log(uses.toString())
}

function load (path: string | undefined, flags: BrokerFlags): Loaded {
  const file = path === undefined ? undefined : readConfigFile(path)
  const isClients = file !== undefined && isClientFile(file)
  const [flag] = isClients ? givenFlags(flags) : []
  if (flag !== undefined) {
    throw usageError(`${settingFlag(flag[0])} is a setting of brokers, and ${path} is the configuration of a client`)
  }
  const { warnings, ...loaded } = isClients
    ? { owner: 'client' as const, settings: clientSettings, ...loadClient({}, file, process.env) }
    : { owner: 'broker' as const, settings, ...fitted(loadBrokerConfig(flags, file)) }
  for (const warning of warnings) printNote(`ringmq: ${warning}`)
  return loaded
}

/** Fills in the defaults that a broker would derive from its thread count and this machine's memory. */
function fitted (loaded: ReturnType<typeof loadBrokerConfig>): typeof loaded {
  const machine = thisMachine(undefined, loaded.config.memoryLimitBytes)
  return { ...loaded, config: sizeBroker(loaded.config, name => loaded.given.has(name), machine).config }
}
