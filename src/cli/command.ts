/**
 * The class of all commands. Each command declares only the recommended spelling of its arguments and flags, and this
 * class makes it accept their other names too, without showing them in the help.
 */
import { type AddHelpTextPosition, type Argument, Command, Help, Option, type ParseOptionsResult } from 'commander'

/** An argument with one of these names can also be given as a flag: `topic create --topic orders`. */
const flagArguments = new Set(['topic', 'message', 'tube', 'group', 'id'])

/** A flag's other name applies in each command that does not use that name for something else. */
const otherFlagNames: Readonly<Record<string, string>> = {
  delay: 'after',
  'idempotency-key': 'own-id',
  'client-threads': 'threads'
}

export const collect = (value: string, before: string[] | undefined): string[] => [...before ?? [], value]

export class CliCommand extends Command {
  override createCommand (name?: string): Command {
    return new CliCommand(name)
  }

  override createHelp (): Help {
    return new NarrowHelp()
  }

  override addArgument (argument: Argument): this {
    if (flagArguments.has(argument.name())) {
      const option = new Option(`--${argument.name()} <value>`).hideHelp()
      // A command that changes one group or transaction must see a second one, to refuse it.
      this.addOption(
        argument.variadic || ['group', 'id'].includes(argument.name()) ? option.argParser(collect) : option
      )
    }
    return super.addArgument(argument)
  }

  override addOption (option: Option): this {
    const other = otherFlagNames[option.name()]
    if (other !== undefined && !this.options.some(known => known.name() === other)) {
      super.addOption(new Option(`--${other} <value>`).hideHelp().argParser(collect))
        .on(`option:${other}`, value => this.#give(option.name(), value))
    }
    return super.addOption(option)
  }

  /** Gives an argument and its flag the same value, whichever was typed, so that a command can read either. */
  override parseOptions (args: string[]): ParseOptionsResult {
    const { operands, unknown } = super.parseOptions(args)
    for (const [index, argument] of this.registeredArguments.entries()) {
      const name = argument.name()
      if (!flagArguments.has(name)) continue
      const flagged: string[] = [this.getOptionValue(name) ?? []].flat()
      if (argument.variadic) {
        for (const word of operands.slice(index)) this.#give(name, word)
        operands.push(...flagged)
      } else if (flagged.length > 0) operands.splice(index, 0, flagged[0]!)
      else if (index < operands.length) this.#give(name, operands[index]!)
    }
    return { operands, unknown }
  }

  /** Wraps the text, except for indented lines, which are examples or tables. */
  override addHelpText (position: AddHelpTextPosition, text: unknown): this {
    const wrap = (line: string): string => new Help().boxWrap(line, process.stdout.columns || 80)
    return super.addHelpText(position, () => String(text).replace(/^\S.*/gm, wrap))
  }

  /** Acts as if the flag had been typed. Commander's types omit that a command is an event emitter. */
  #give (flag: string, value: string): void {
    const events = this as unknown as NodeJS.EventEmitter
    events.emit(`option:${flag}`, value)
  }
}

const termWidthMax = 28

/** Puts a long flag on a line of its own. Commander would widen the column for it, and then stop wrapping. */
class NarrowHelp extends Help {
  override formatItem (term: string, termWidth: number, description: string, helper: Help): string {
    const width = Math.min(termWidth, termWidthMax)
    if (term.length <= width) return super.formatItem(term, width, description, helper)
    return `  ${term}\n${super.formatItem('', width, description, helper)}`
  }

  override subcommandTerm (command: Command): string {
    return super.subcommandTerm(command).replace(' [options]', '')
  }
}
