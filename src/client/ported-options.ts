/**
 * Accepts the options of Go-Queue's client, in camel case, for programs that were ported from it. An option with a
 * counterpart here works under its old name. The others are ignored, with a warning that says what replaces them.
 */
import { RingMQError } from './errors/error.ts'
import { warnOnce } from './warnings.ts'

interface Ported {
  /** Maps an old option name to its name in this SDK. */
  readonly renamed: Readonly<Record<string, string>>
  /** Maps an unsupported option to the end of its warning, which says what replaces the option. */
  readonly replaced: Readonly<Record<string, string>>
}

const connections = 'the client has one connection to each broker that it needs'
const asynchronous = 'all calls are asynchronous'

export const portedToClient: Ported = {
  renamed: { brokerAddrs: 'brokers' },
  replaced: {
    enableConnectionPool: connections,
    connectionPool: connections,
    enableAsyncIO: asynchronous,
    asyncIO: asynchronous,
    batchSize: 'a producer has batchBytes',
    batchTimeout: 'a producer has linger',
    maxPendingBatch: 'the client limits buffered messages automatically'
  }
}

export const portedToGroup: Ported = {
  renamed: { groupID: 'group' },
  replaced: { consumerID: 'the broker gives each member of a group its id' }
}

/** Returns the options under their names in this SDK. Each warning is emitted once per process. */
export function portedOptions<Options extends object> (options: Options, { renamed, replaced }: Ported): Options {
  const result: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(options)) {
    const counterpart = Object.hasOwn(renamed, name) ? renamed[name]! : name
    if (counterpart !== name && counterpart in options) {
      throw new RingMQError('INVALID_ARGUMENT', `${name} is another name for ${counterpart}; give only ${counterpart}`)
    }
    if (Object.hasOwn(replaced, name)) warnOnce(`option ${name} has no effect: ${replaced[name]}`)
    else result[counterpart] = value
  }
  return result as Options
}
