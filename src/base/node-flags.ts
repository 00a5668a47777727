/**
 * Chooses the flags of Node.js for the threads and processes that RingMQ starts. By default they would inherit the
 * program's flags, from its command line and from NODE_OPTIONS. They would then run its preloads again, which may open
 * a port, and fail at flags such as `--input-type`, which describe the program's own entry point.
 */

/** Options of `new Worker` and of `fork`. */
export interface NodeFlags {
  readonly execArgv?: string[]
  readonly env: NodeJS.ProcessEnv
}

type Parent = Required<NodeFlags>
/** A flag as it was written, with its value if that is a separate word. */
type Flag = [string, ...string[]]

const named = (...names: string[]): RegExp => new RegExp(`^--?(no-)?(experimental-)?(${names.join('|')})(=|$)`)
const is = (pattern: RegExp, [word]: Flag): boolean => pattern.test(word.replaceAll('_', '-'))

const preloads = named('r|require|import')
/** Under Yarn's Plug'n'Play, no package can be found without this preload. */
const yarnPreload = /\.pnp\.c?js$/
const onlyForProgram = named('input-type|entry-url|inspect.*|debug-port|watch.*|test.*')

/** `Worker` refuses the flags of V8 and of the whole process, which apply to it anyway. So this lists what passes. */
const forThreads = named(
  'r|require|import|loader|C|conditions|preserve-symlinks(-main)?|package-map|(strip|transform)-types',
  'permission(-audit)?|allow-(addons|child-process|ffi|fs-read|fs-write|net|openssl-store|worker)|addons|ffi',
  'tls-(min|max)-v1\\.\\d|tls-keylog|dns-result-order|network-family-autoselection.*|use-env-proxy',
  'max-http-header-size|(trace-|redirect-)?warnings|disable-warning|(trace-)?deprecation|trace-(tls|uncaught)',
  'enable-source-maps|(cpu|heap)-prof(-dir|-interval)?|diagnostic-dir|heapsnapshot-near-heap-limit'
)

/** Returns the flags for a thread that is to run with everything that this process was given. */
export function inheritedFlags ({ env }: Parent = process): NodeFlags {
  // Under `node --watch`, this variable makes a child report its modules on the channel that RingMQ itself uses.
  const { WATCH_REPORT_DEPENDENCIES: _, ...others } = env
  return { env: others }
}

export function threadFlags (withPreloads = false, parent: Parent = process): Required<NodeFlags> {
  const flags = choose(parent, withPreloads, flag => is(forThreads, flag))
  // This flag belongs to the whole process in older versions of Node.js, and to each thread in newer ones.
  if (allFlags(parent).some(([word]) => word === '--use-system-ca')) flags.env.NODE_USE_SYSTEM_CA = '1'
  return flags
}

export function processFlags (withPreloads = false, parent: Parent = process): Required<NodeFlags> {
  return choose(parent, withPreloads, flag => !is(onlyForProgram, flag))
}

export const hasPreloads = (parent: Parent = process): boolean => allFlags(parent).some(isOptionalPreload)

const isOptionalPreload = (flag: Flag): boolean => is(preloads, flag) && !yarnPreload.test(flag.at(-1)!)
const allFlags = (parent: Parent): Flag[] => [...nodeOptions(parent), ...flagsIn(parent.execArgv)]

function choose (parent: Parent, withPreloads: boolean, staysInOptions: (flag: Flag) => boolean): Required<NodeFlags> {
  const wordsOf = (flags: Flag[]): string[] => flags.filter(flag => withPreloads || !isOptionalPreload(flag)).flat()
  const options = wordsOf(nodeOptions(parent).filter(staysInOptions)).map(word => `"${word.replace(/["\\]/g, '\\$&')}"`)
  return {
    execArgv: wordsOf(flagsIn(parent.execArgv).filter(flag => is(forThreads, flag))),
    env: { ...inheritedFlags(parent).env, NODE_OPTIONS: options.join(' ') }
  }
}

/** Node.js splits the variable at spaces outside double quotes. A backslash escapes only inside them. */
function nodeOptions ({ env }: Parent): Flag[] {
  const words = env.NODE_OPTIONS?.match(/(?:[^ "]|"(?:\\.|[^"\\])*")+/g) ?? []
  const unquote = (quoted: string): string => quoted.slice(1, -1).replace(/\\(.)/g, '$1')
  return flagsIn(words.map(word => word.replace(/"(?:\\.|[^"\\])*"/g, unquote)))
}

/** Node.js accepts no separate value that begins with a dash, so each such word begins a flag. */
function flagsIn (words: readonly string[]): Flag[] {
  const flags: Flag[] = []
  for (const word of words) {
    if (word.startsWith('-')) flags.push([word])
    else flags.at(-1)?.push(word)
  }
  return flags
}
