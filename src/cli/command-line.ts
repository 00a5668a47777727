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
  /^[\w.:@%+-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`

const defaultBroker = '127.0.0.1:9092'

/**
 * Returns a command line that the user can copy.
 * @param brokers  the brokers of the current command, which the suggested command should use too
 */
export function commandLine (words: string, brokers: readonly string[] = []): string {
  const list = brokers.join(',')
  return `${programName} ${words}${list === '' || list === defaultBroker ? '' : ` --broker ${list}`}`
}
