/** A flag with one value keeps the last one. Scripts may rely on that, so a repetition only gets a note. */
import type { Command } from 'commander'

/** Makes a command and its subcommands name the flags that lose a value. Values may be secret, and are not shown. */
export function noteRepeatedFlags (command: Command): void {
  for (const inner of command.commands) noteRepeatedFlags(inner)
  for (const option of command.options.filter(({ required }) => required)) {
    const values = new Set<unknown>()
    command.on(`option:${option.name()}`, value => values.add(value)).hook('preAction', () => {
      // A flag that collects its values has a result that equals none of them.
      if (values.size < 2 || !values.has(command.getOptionValue(option.attributeName()))) return
      console.error(`ringmq: ${option.long} takes one value, so only the last one is used`)
    })
  }
}
