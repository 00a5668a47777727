/** Builds a minimal command line that has only the `broker` command. Also runs commands and picks the exit code. */
import { type Command, CommanderError } from 'commander'
import { isClientFile } from '../config/config-file.ts'
import { settingFlag, settingNames } from '../config/config.ts'
import { printable } from '../base/text/printable.ts'
import { withoutSecretsOf } from '../base/text/secrets.ts'
import { type FileKind, type KnownFlags, normalizeArguments } from './arguments.ts'
import { addBrokerFlags, runBroker } from './broker/broker-command.ts'
import { clientConfig, readConfigFile } from './client-session.ts'
import { CliCommand } from './command.ts'
import { describeFailure, exitCode, usageError } from './failure.ts'
import { examples } from './help.ts'
import { stdoutFailure, watchStdout } from './terminal/stdout.ts'
import { version } from '../base/package-version.ts'
import { programName } from './command-line.ts'

export function brokerProgram (): Command {
  const program = new CliCommand('ringmq')
    .description("RingMQ: a message broker and job queue that speaks Kafka's protocol")
    .version(version)
    .enablePositionalOptions()
    .exitOverride()
    // `runCommand` prints the error, because it knows the arguments that the text may quote.
    .configureOutput({
      outputError: text => {
        throw usageError(usageLine(text))
      }
    })
    .addHelpText(
      'after',
      examples(
        'broker',
        'topic create demo --partitions 3',
        'produce demo --file app.log',
        'consume demo --follow',
        'cluster status',
        'group list',
        'delay list demo',
        'jobs stats'
      ) +
        `\n${programName} COMMAND --help shows the flags of a command, with examples.`
    )

  addBrokerFlags(program.commandsGroup('Running brokers:').command('broker').description('start a broker'))
    .option('--lower-security', 'let a broker that has run with --security on start with a lower mode')
    .addHelpText(
      'after',
      examples('broker --data-dir data/2 --log-flush os', 'broker --config broker.yaml') +
        '\nEach flag is also a file key and an environment variable: --log-flush, log.flush, RINGMQ_LOG_FLUSH.'
    )
    .action((flags: Record<string, unknown>) => runBroker(flags))
  return program
}

/** Joins Commander's usage error and its "Did you mean" suggestion, because the CLI reports failures in one line. */
const usageLine = (text: string): string =>
  `${printable(text.trim().replace(/^error: |\.$/g, '').replaceAll('\n', ' '))}; use --help for usage`

function knownFlags (program: Command): KnownFlags {
  const all = program.commands.flatMap(command => [command, ...command.commands])
  const options = all.flatMap(command => command.options)
  const takesSettings = (command: Command): boolean =>
    command.name() === 'broker' || command.parent?.name() === 'config'
  const clientOnly = new Set(
    all.filter(command => !takesSettings(command)).flatMap(command =>
      command.options.map(option => option.attributeName())
    )
  )
  const names = (wanted: typeof options): Set<string> => new Set(wanted.map(option => option.long!.slice(2)))
  return {
    withValue: names(options.filter(option => option.required)),
    bare: names(options.filter(option => option.isBoolean())),
    groups: new Map(
      program.commands.filter(command => command.commands.length > 0).map(
        command => [command.name(), new Set(command.commands.map(inner => inner.name()))]
      )
    ),
    brokerOnly: new Set(settingNames.map(name => settingFlag(name).slice(2)).filter(flag => !clientOnly.has(flag)))
  }
}

function commandNamed (parent: Command, [word, ...rest]: readonly string[]): Command {
  const inner = parent.commands.find(command => command.name() === word)
  return inner === undefined ? parent : commandNamed(inner, rest)
}

/** After an unset variable, as in `--group $GROUP --dry-run`, the next flag would be the value, and have no effect. */
function requireFlagValues ({ options }: Command, args: readonly string[]): void {
  const optionOf = (word = '') => options.find(({ long }) => long === word || long === `-${word}`)
  for (let i = 0; i < args.length && args[i] !== '--'; i++) {
    const flag = args[i]!
    if (optionOf(flag)?.required !== true) continue
    const next = optionOf(args[++i]?.split('=')[0])
    // After a flag with two dashes, a word with one is a value.
    if (next === undefined || (flag.startsWith('--') && !args[i]!.startsWith('--'))) continue
    throw usageError(`${flag} has no value, because ${next.long} follows it; if that is the value, use ${flag}=VALUE`)
  }
}

function fileKind (path: string): FileKind {
  return isClientFile(readConfigFile(path))
    ? { kind: 'client', command: clientConfig({ config: [path] }).commandType }
    : { kind: 'broker' }
}

/**
 * Runs the command in `args`, which exclude the program and script names. Returns the exit code, and prints a failure
 * as one line on stderr.
 */
export async function runWith (program: Command, args: readonly string[]): Promise<number> {
  watchStdout()
  const code = await runCommand(program, args)
  const failure = await stdoutFailure()
  if (failure === undefined || code !== exitCode.ok) return code
  console.error(`ringmq: cannot write the output: ${failure.message}`)
  return exitCode.failed
}

async function runCommand (program: Command, args: readonly string[]): Promise<number> {
  const commands = new Set(program.commands.map(command => command.name()).concat('help'))
  try {
    const normalized = normalizeArguments(args, commands, knownFlags(program), fileKind)
    if (normalized.length === 0) {
      program.outputHelp()
      return exitCode.ok
    }
    requireFlagValues(commandNamed(program, normalized), args)
    await program.parseAsync(normalized, { from: 'user' })
    return exitCode.ok
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCode.ok : exitCode.usage
    const { text, code } = describeFailure(error)
    const values = [...args, process.env.RINGMQ_PROFILE ?? ''].flatMap(arg => [arg.replace(/^[\w.-]+=/, ''), arg])
    console.error(`ringmq: ${withoutSecretsOf(values, text)}`)
    return code
  }
}
