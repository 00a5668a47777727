/** Builds command lines that the user can copy. */

/**
 * The command that starts this program: through npm in a checkout, through npx if that started it, or else its name.
 */
export const programName = import.meta.filename.endsWith('.ts')
  ? 'npm run -s ringmq --'
  : process.env.npm_command === 'exec'
  ? 'npx ringmq'
  : 'ringmq'

/** Returns a name as one shell word, quoted if necessary. */
export const shellWord = (name: string): string =>
  /^[\w.:@%+/-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`

const defaultBroker = '127.0.0.1:9092'

/** Returns the flag that names these brokers, after a space, or nothing for the default broker. */
export function brokerFlag (brokers: readonly string[]): string {
  const list = brokers.join(',')
  return list === defaultBroker ? '' : ` --broker ${list}`
}

/** The flags that name the brokers and the profile of the current command, each after a space. */
export interface TargetFlags {
  readonly targetFlags: string
}

/**
 * Returns a command line that the user can copy.
 * @param target  that of the current command, which the suggested command should use too
 */
export const commandLine = (words: string, target?: TargetFlags): string =>
  `${programName} ${words}${target?.targetFlags ?? ''}`
