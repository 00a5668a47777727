/** The flags for the options of a job, which `jobs put` and `schedule set` share. */
import type { Command } from 'commander'
import { type JobField, jobFields } from '../../protocol/domain/job-fields.ts'

export const flagOf = (name: string): string => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`

/** Adds a flag for each option for which `helpOf` returns a text. */
export function addOptionFlags (command: Command, helpOf: (help: JobField['help']) => string | undefined): Command {
  for (const { name, kind, help } of jobFields) {
    const text = helpOf(help)
    if (text !== undefined) command.option(`${flagOf(name)} <${kind === 'text' ? name : kind}>`, text)
  }
  return command
}
