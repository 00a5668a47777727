/**
 * Rewrites the legacy forms of the command line into the current one: flags with one dash (`-topic x`, `-topic=x`),
 * `-cmd NAME` instead of a subcommand, broker flags without a subcommand, and a client configuration that names the
 * command.
 */
export interface KnownFlags {
  /** The long names, without dashes, of the flags that take a value. */
  readonly withValue: ReadonlySet<string>
  /** The switches that never take a value. For these, `--id=3` means the switch `--id` and the argument `3`. */
  readonly bare?: ReadonlySet<string>
  /** The flags that only a broker has. Any of them implies the `broker` command. */
  readonly brokerOnly: ReadonlySet<string>
  /** The subcommands of each command group. */
  readonly groups?: ReadonlyMap<string, ReadonlySet<string>>
}

export type FileKind = { readonly kind: 'client', readonly command: string } | { readonly kind: 'broker' }

/**
 * Returns the arguments as `COMMAND --flag value …`. No command is added if none can be determined.
 *
 * @param fileKind  returns whether a --config file is for a broker or a client, and which command a client's file names
 */
export function normalizeArguments (
  args: readonly string[],
  commands: ReadonlySet<string>,
  known: KnownFlags,
  fileKind: (path: string) => FileKind
): string[] {
  const rest: string[] = []
  let command: string | undefined
  let fromFlag: string | undefined
  let file: string | undefined
  let isBroker = false
  for (let i = 0; i < args.length; i++) {
    const arg = args[i]!
    if (arg === '--') {
      rest.push(...args.slice(i))
      break
    }
    if (['-V', '-version', '--version'].includes(arg)) return ['--version']
    const match = /^--?([a-z][a-z0-9-]+)(?:=(.*))?$/is.exec(arg)
    if (match === null) {
      if (command === undefined && commands.has(arg)) command = arg
      else rest.push(arg)
      continue
    }
    const name = match[1]!
    const takesValue = known.withValue.has(name) || name === 'cmd'
    let value = match[2]
    if (value === undefined && takesValue && i + 1 < args.length) value = args[++i]!
    isBroker ||= known.brokerOnly.has(name)
    if (name === 'cmd') fromFlag = value ?? ''
    else if (value !== undefined && known.bare?.has(name) === true) rest.push(`--${name}`, value)
    else rest.push(value === undefined ? `--${name}` : `--${name}=${value}`)
    if (name === 'config') file = value
  }
  command ??= fromFlag
  if (command === undefined && isBroker) command = 'broker'
  if (command === undefined && file !== undefined) {
    const found = fileKind(file)
    command = found.kind === 'broker' ? 'broker' : found.command
  }
  if (command === undefined || command === '') return rest
  const inner = known.groups?.get(command)
  const at = inner === undefined ? -1 : rest.findIndex(word => inner.has(word))
  return at < 0 ? [command, ...rest] : [command, rest[at]!, ...rest.toSpliced(at, 1)]
}

/** Whether a file's name marks it as Kafka's client.properties. */
export const isProperties = (path: string): boolean => /\.properties$/i.test(path)
