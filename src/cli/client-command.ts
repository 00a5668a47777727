/**
 * Defines client commands within a group, such as `delay send`. Each has the connection flags, --json and examples, and
 * runs in a session.
 */
import type { Command } from 'commander'
import { addConnectionFlags, type ClientFlags, type Session, withSession } from './client-session.ts'
import { examples } from './help.ts'

/** @param words  the positional arguments */
export type ClientRun<Flags> = (session: Session, flags: Flags, words: readonly string[]) => Promise<void>

/** @param lines  the examples, without the names of the program and the group */
export function addClientCommand<Flags extends ClientFlags> (
  group: Command,
  name: string,
  about: string,
  lines: readonly string[],
  run: ClientRun<Flags>
): Command {
  return addConnectionFlags(group.command(name).description(about))
    .option('--json', 'JSON instead of text')
    .addHelpText('after', examples(...lines.map(line => `${group.name()} ${line}`)))
    .action(async (...given: unknown[]) => {
      // Commander passes the arguments, then the flags, then the command itself.
      const flags = given.at(-2) as Flags
      const words = given.slice(0, -2).flat().filter(word => word !== undefined) as string[]
      await withSession(
        `${group.name()} ${name.split(' ')[0]}`,
        flags,
        async session => await run(session, flags, words)
      )
    })
}

/**
 * Adds a group of client commands.
 * @param load  imports their module, which happens only when one of them runs
 * @returns a function like {@link addClientCommand}, whose `select` picks the command's function from that module
 */
export function addClientGroup<Module> (
  program: Command,
  groupName: string,
  description: string,
  load: () => Promise<Module>
) {
  const group = program.command(groupName).description(description)
  return <Flags extends ClientFlags>(
    name: string,
    about: string,
    lines: readonly string[],
    select: (module: Module) => ClientRun<Flags>
  ): Command =>
    addClientCommand<Flags>(group, name, about, lines, async (...given) => await select(await load())(...given))
}
