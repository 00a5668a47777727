/** Defines client commands. Each has the connection flags, --json and examples, and runs in a session. */
import { type Command, Option } from 'commander'
import { defaultConfigFile, type Session, withSession } from './client-session.ts'
import { collect } from './command.ts'
import { idleFlag } from './failure.ts'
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

/**
 * Makes the command fail before it runs, if a flag is typed where it has no effect.
 * @param where  completes "--flag has no effect"
 */
export function refuseIdle (
  command: Command,
  name: string,
  where: string,
  isIdle: (flags: Readonly<Record<string, unknown>>) => boolean
): Command {
  return command.hook('preAction', () => {
    const isTyped = command.getOptionValueSource(new Option(`--${name}`).attributeName()) === 'cli'
    if (isTyped && isIdle(command.opts())) throw idleFlag(name, where)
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
