/** Warns if a single-value flag is repeated. That is no error, because scripts may rely on the last one winning. */
import type { Command } from 'commander'

/** Makes a command and its subcommands warn about repeated flags. The values may be secret, so are not shown. */
export function noteRepeatedFlags (command: Command): void {
  for (const inner of command.commands) noteRepeatedFlags(inner)
  for (const option of command.options.filter(({ required }) => required)) {
    const values = new Set<unknown>()
    command.on(`option:${option.name()}`, value => values.add(value)).hook('preAction', () => {
      // Do not warn about repeatable flags. Such a flag merges its values, so its final value equals none of the values
      // that were typed.
      if (values.size < 2 || !values.has(command.getOptionValue(option.attributeName()))) return
      console.error(`ringmq: ${option.long} takes one value, so only the last one is used`)
    })
  }
}
