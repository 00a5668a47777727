/** The flags for the options of a job, which `jobs put` and `schedule set` share. */
import type { Command } from 'commander'
import { type JobField, jobFields } from '../../protocol/domain/job-fields.ts'

export const flagOf = (name: string): string => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`

/** Adds the flags for retries, and one for each option for which `helpOf` returns a text. */
export function addOptionFlags (command: Command, helpOf: (help: JobField['help']) => string | undefined): Command {
  command
    .option('--retries <n>', "how often a Task retries the job after a failure (default: the Task's)")
    .option('--back-off <duration>', "the wait after the job's first failure, which then doubles (default: the Task's)")
  for (const { name, kind, help } of jobFields) {
    const text = helpOf(help)
    if (text !== undefined) command.option(`${flagOf(name)} <${kind === 'text' ? name : kind}>`, text)
  }
  return command
}
