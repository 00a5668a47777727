/** Builds command lines that the user can copy. */
import { runsFromSources } from '../base/package-files.ts'

/** How suggested commands start this program: with npm in a checkout, with npx if that was used, else by name. */
export const programName = runsFromSources() || process.env.npm_lifecycle_script?.includes('scripts/ringmq.mjs')
  ? 'npm run -s ringmq --'
  : process.env.npm_command === 'exec'
  ? 'npx ringmq'
  : 'ringmq'

/** Returns a name as one shell word, quoted if necessary. */
export const shellWord = (name: string): string =>
  /^[\w.:@%+/-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`

const defaultBroker = '127.0.0.1:9092'

/** Returns ` --broker LIST` to append to a suggested command, or '' if the list is just the default broker. */
export function brokerFlag (brokers: readonly string[]): string {
  const list = brokers.join(',')
  return list === defaultBroker ? '' : ` --broker ${list}`
}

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
