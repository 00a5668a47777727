/** What can be typed at each place of the command line, taken from the program's own commands. */
import type { Command } from 'commander'

export interface Word {
  readonly text: string
  readonly about: string
}
export interface Flag extends Word {
  readonly hasValue: boolean
}

export interface Place {
  /** The commands before it, such as `topic list`; empty at the beginning. */
  readonly command: string
  /** What can follow: commands, or the values of an argument. */
  readonly words: readonly Word[]
  readonly flags: readonly Flag[]
}

export function placesIn ({ options, commands, registeredArguments }: Command, command = ''): Place[] {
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
    words: [...commands.map(inner => ({ text: inner.name(), about: inner.description() })), ...values],
    flags: [...flags, { text: '--help', about: 'show help', hasValue: false }]
  }
  return [place, ...commands.flatMap(inner => placesIn(inner, `${command} ${inner.name()}`.trimStart()))]
}
