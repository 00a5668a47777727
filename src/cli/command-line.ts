/** Builds command lines that the user can copy. */
import { runsFromSources } from '../base/package-files.ts'
import { quotedForShell } from '../base/text/shell.ts'

/** How suggested commands start this program: with npm in a checkout, with npx if that was used, else by name. */
export const programName = runsFromSources() || process.env.npm_lifecycle_script?.includes('scripts/ringmq.mjs')
  ? 'npm run -s ringmq --'
  : process.env.npm_command === 'exec'
  ? 'npx ringmq'
  : 'ringmq'

/**
 * Returns a user's text as one shell word.
 * @param flag  for an argument, its form as a flag, without which a name such as `-x` would be taken for a flag itself
 */
export const shellWord = (text: string, flag?: `--${string}`): string =>
  (flag !== undefined && text.startsWith('-') ? `${flag}=` : '') + quotedForShell(text)

/** Returns ` --broker LIST` to append to a suggested command. */
export const brokerFlag = (brokers: readonly string[]): string => ` --broker ${shellWord(brokers.join(','))}`

/** The current command's --broker and --profile flags, each after a space, for appending to suggested commands. */
export interface TargetFlags {
  readonly targetFlags: string
}

/**
 * Returns a command line that the user can copy.
 * @param target the current command's broker and profile flags, so that the suggestion reaches the same cluster
 */
export const commandLine = (words: string, target?: TargetFlags): string =>
  `${programName} ${words}${target?.targetFlags ?? ''}`

/** A command that needs a broker, as the texts of brokers and of the SDK write it: in quotes, or at a clause's end. */
const namedCommand = new RegExp(
  '\\bringmq ((?:acl|archive|backup create|backup replay|cluster|dlq|group|half|quota|schedule|security status|topic|' +
    'transactions|user|whoami)\\b[^"`;(]*?)(?=["`;]| [(&]|$)',
  'g'
)

/** Makes the commands in a text of a broker or of the SDK reach the same cluster as the current command. */
export const withCommandLines = (text: string, target: TargetFlags | undefined): string =>
  text.replace(namedCommand, (_, words: string) => commandLine(words, target))
