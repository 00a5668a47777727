/**
 * The class of all commands. Each command declares only the recommended spelling of its arguments, and this
 * class makes it accept some of them as flags too, without showing those in the help.
 */
import { type AddHelpTextPosition, type Argument, Command, Help, Option, type ParseOptionsResult } from 'commander'
import { replacementOf } from '../base/text/removed-names.ts'

/** An argument with one of these names can also be given as a flag: `topic create --topic orders`. */
const flagArguments = new Set(['topic', 'message', 'tube', 'group', 'id'])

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
      // Repeated --group or --id flags are collected, so that a command that takes only one can reject the rest.
      this.addOption(
        argument.variadic || ['group', 'id'].includes(argument.name()) ? option.argParser(collect) : option
      )
    }
    return super.addArgument(argument)
  }

  /** Keeps a positional argument and its flag form (`orders`, `--topic orders`) equal, so code can read either. */
  override parseOptions (args: string[]): ParseOptionsResult {
    const { operands, unknown } = super.parseOptions(args)
    this.#rejectRemoved(unknown[0]?.split('=')[0] ?? '')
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

  /** Commander suggests only flags with a similar spelling. */
  #rejectRemoved (flag: string): void {
    const replacement = replacementOf(flag, this.options.map(option => option.long!))
    if (replacement !== undefined) this.error(`unknown option '${flag}' (Did you mean ${replacement}?)`)
    if (flag === '--require-result' && this.name() === 'wait') {
      this.error(`${flag} was removed, because a missing result now always fails the command; leave it out`)
    }
  }

  /** Sets a flag as if it had been typed. The cast is needed because Commander's types omit its event emitter. */
  #give (flag: string, value: string): void {
    const events = this as unknown as NodeJS.EventEmitter
    events.emit(`option:${flag}`, value)
  }
}

const termWidthMax = 28

/** Puts a long flag on its own line in the help. Otherwise Commander indents all descriptions and stops wrapping. */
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
