/** Derives the completions for each position of the command line from the program's command definitions. */
import type { Command } from 'commander'

export interface Word {
  readonly text: string
  readonly about: string
}
export interface Flag extends Word {
  readonly hasValue: boolean
}

export interface Place {
  /** The words that name this command, such as `topic list`. The root command has none. */
  readonly command: string
  /** The subcommands or argument values that can follow. */
  readonly words: readonly Word[]
  readonly flags: readonly Flag[]
  readonly takesTopic: boolean
}

export function placesIn (definition: Command, command = ''): Place[] {
  const { options, commands, registeredArguments } = definition
  const listed = definition.createHelp().visibleCommands(definition).filter(inner => commands.includes(inner))
  const values = registeredArguments.flatMap(({ argChoices = [], description }) =>
    argChoices.map(text => ({ text, about: description }))
  )
  const flags = options.filter(({ hidden }) => !hidden).map(({ long, description, required }) => ({
    text: long!,
    about: description,
    hasValue: required
  }))
  const place = {
    command,
    takesTopic: registeredArguments[0]?.name() === 'topic',
    words: [...listed.map(inner => ({ text: inner.name(), about: inner.description() })), ...values],
    flags: [...flags, { text: '--help', about: 'show help', hasValue: false }]
  }
  return [place, ...commands.flatMap(inner => placesIn(inner, `${command} ${inner.name()}`.trimStart()))]
}
