/** Builds command lines that the user can copy. */

/** How the user starts this program: through npm in a checkout, through npx if that started it, else by its name. */
export const programName = import.meta.filename.endsWith('.ts')
  ? 'npm run -s ringmq --'
  : process.env.npm_command === 'exec'
  ? 'npx ringmq'
  : 'ringmq'

/** Returns a name as a shell reads it: in quotes if it needs them. */
export const shellWord = (name: string): string =>
  /^[\w.:@%+-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`

const defaultBroker = '127.0.0.1:9092'

/**
 * Returns a command line that the user can copy.
 * @param brokers  the brokers of the present command; the suggested one talks to the same
 */
export function commandLine (words: string, brokers: readonly string[] = []): string {
  const list = brokers.join(',')
  return `${programName} ${words}${list === '' || list === defaultBroker ? '' : ` --broker ${list}`}`
}
