/** Defines client commands. Each has the connection flags, --json and examples, and runs in a session. */
import { type Command, Option } from 'commander'
import { defaultConfigFile, type Session, withSession } from './client-session.ts'
import { collect } from './command.ts'
import { examples } from './help.ts'

/** @param words  the positional arguments */
export type ClientRun<Flags> = (session: Session, flags: Flags, words: readonly string[]) => Promise<void>

/**
 * @param parent  the program, or a group of commands such as `delay`
 * @param lines  the examples, without the names of the program and the group
 */
export function addClientCommand<Flags extends object> (
  parent: Command,
  usage: string,
  about: string,
  lines: readonly string[],
  run: ClientRun<Flags>,
  { hidden = false } = {}
): Command {
  const prefix = parent.parent === null ? '' : `${parent.name()} `
  const command = parent.command(usage, { hidden }).description(about)
  return command
    .option('--json', 'print JSON instead of text')
    .optionsGroup('Connection:')
    .option(
      '--broker <host:port>',
      'any broker of the cluster; repeat it or use commas for more (default: RINGMQ_BROKER, else 127.0.0.1:9092)',
      collect
    )
    .option(
      '--profile <name>',
      "brokers and login: a saved profile, a profile's file, or Kafka's client.properties " +
        '(default: RINGMQ_PROFILE, else the profile named default)'
    )
    .addOption(new Option('--command-config <file>').hideHelp())
    .option('--config <file>', `defaults for flags, JSON or YAML (default: ${defaultConfigFile} if it exists)`, collect)
    .option('--log <file>', 'append log lines of this client to a file')
    .option('--timeout <duration>', 'request timeout (default: 10s)')
    .optionsGroup('Options:')
    .addHelpText('after', examples(...lines.map(line => prefix + line)))
    .action(async () => {
      const flags = command.opts<Flags>()
      await withSession(prefix + command.name(), flags, async session => await run(session, flags, command.args))
    })
}

/** Adds flags for the keys of a client's config file. Flags that the command does not use are hidden from --help. */
export function acceptClientFileFlags (command: Command): void {
  for (const name of ['topic', 'partition', 'message', 'offset', 'count', 'partitions', 'replicas']) {
    if (command.options.some(option => option.name() === name)) continue
    command.addOption(new Option(`--${name} <value>`).hideHelp())
    noteIgnored(command, name, 'by this command')
  }
}

/**
 * Prints a note if a flag is typed where it has no effect. That is no error, because scripts may pass such flags.
 * @param where  completes "--flag is ignored"
 */
export function noteIgnored (
  command: Command,
  name: string,
  where: string,
  isIgnored: (flags: Readonly<Record<string, unknown>>) => boolean = () => true
): Command {
  return command.hook('preAction', () => {
    const isTyped = command.getOptionValueSource(new Option(`--${name}`).attributeName()) === 'cli'
    if (isTyped && isIgnored(command.opts())) console.error(`note: --${name} is ignored ${where}`)
  })
}

/**
 * Adds a group of client commands.
 * @param load imports the module that implements the commands, and is called only when one of them runs
 * @returns a function like {@link addClientCommand}, whose `select` picks the command's function from that module
 */
export function addClientGroup<Module> (
  program: Command,
  groupName: string,
  description: string,
  load: () => Promise<Module>
) {
  const group = program.command(groupName).description(description)
  return <Flags extends object>(
    name: string,
    about: string,
    lines: readonly string[],
    select: (module: Module) => ClientRun<Flags>
  ): Command =>
    addClientCommand<Flags>(group, name, about, lines, async (...given) => await select(await load())(...given))
}
