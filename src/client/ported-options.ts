/**
 * Options of programs that were written for Go-Queue's client, in camel case. One that has a counterpart here works under its old name. The others are left
 * out, with a warning that says what stands for them.
 */
import { warnOnce } from './warnings.ts'

interface Ported {
  /** The name here, by the old one. */
  readonly renamed: Readonly<Record<string, string>>
  /** What stands for an option that there is not: the end of a sentence. */
  readonly replaced: Readonly<Record<string, string>>
}

const connections = 'the client has one connection to each broker that it needs'
const asynchronous = 'all calls are asynchronous'

export const portedToClient: Ported = {
  renamed: { brokerAddrs: 'brokers', timeout: 'timeoutMs' },
  replaced: {
    enableConnectionPool: connections,
    connectionPool: connections,
    enableAsyncIO: asynchronous,
    asyncIO: asynchronous,
    batchSize: 'a producer has batchBytes',
    batchTimeout: 'a producer has linger',
    maxPendingBatch: 'a producer limits by itself what waits'
  }
}

export const portedToGroup: Ported = {
  renamed: { groupID: 'group' },
  replaced: { consumerID: 'the broker gives each member of a group its id' }
}

/** Returns the options under the names that they have here. Each warning is given once in a process. */
export function portedOptions<Options extends object> (options: Options, { renamed, replaced }: Ported): Options {
  const result: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(options)) {
    const counterpart = Object.hasOwn(renamed, name) ? renamed[name]! : name
    const instead = Object.hasOwn(replaced, name)
      ? replaced[name]
      : counterpart !== name && counterpart in options
      ? `${counterpart} is given, too`
      : undefined
    if (instead === undefined) result[counterpart] = value
    else warnOnce(`option ${name} has no effect: ${instead}`)
  }
  return result as Options
}
