/** A request to Redis, and the errors that can end it. */
import { RingMQError } from '../../client/errors/error.ts'
import { isCertificateProblem, messageOf } from '../storage/connection-problems.ts'

export type Argument = string | number | Buffer

export const bytesOf = (words: readonly Argument[]): number =>
  words.reduce((sum: number, word) => sum + (typeof word === 'number' ? 0 : word.length), 0)

/** The ioredis methods that RingMQ calls. Declared here so that users of other storages need not install ioredis. */
export interface Commands {
  eval(lua: string, keyCount: number, keys: readonly string[], words: readonly Argument[]): Promise<unknown>
  srem(key: string, member: string): Promise<number>
  smembers(key: string): Promise<string[]>
  get(key: string): Promise<string | null>
  setnx(key: string, value: number): Promise<number>
  exists(key: string): Promise<number>
  zrange(key: string, first: number, last: number): Promise<string[]>
  hmget(key: string, ...fields: readonly string[]): Promise<Array<string | null>>
  hvals(key: string): Promise<string[]>
}

/** The changes of one key keep their order, and may wait for replicas. A put is a change that adds jobs. */
export type Kind = 'read' | 'change' | 'put'

export interface Request {
  readonly kind: Kind
  /** Whether it takes a second connection while the first is busy. */
  readonly isUrgent: boolean
  /** Chooses the node of a cluster. */
  readonly key: string
  /** Sends the request. It may be called several times, so each change must be safe to repeat (receipts.ts). */
  readonly command: (client: Commands) => Promise<unknown>
  /** The arguments that may be large. */
  readonly words: readonly Argument[]
  readonly resolve: (response: unknown) => void
  readonly reject: (error: RingMQError) => void
  /** The requests among which this one waits, at a node or for its retry. */
  among: Set<Request> | undefined
  /** Counts how often it has been taken back from a node. Responses to earlier turns are ignored. */
  turn: number
  /** How many copies may have reached a server. */
  sends: number
  /** How many connections have ended while it was in flight. */
  losses: number
  /** Whether it follows a key that has migrated to a node which does not own the slot yet. */
  isAsking: boolean
  /** Why it was last refused. */
  refusal: RingMQError | undefined
}

export const closedError = (): RingMQError => new RingMQError('CLOSED', 'the connection to Redis was closed')

/** Returns the text with which Redis has rejected a request, or '' for any other error. */
export function replyOf ({ cause }: Error): string {
  return (cause as Error | undefined)?.name === 'ReplyError' ? (cause as Error).message : ''
}

/** The replies for a request that had no effect, and may succeed later or at another node. */
export const refusals =
  /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|LOADING|READONLY|MASTERDOWN|NOREPLICAS|BUSY|UNBLOCKED|ERR WAIT cannot be used)\b/
const otherTransientReplies = /^(MISCONF|IDTAKEN|ERR max number of clients)\b/

/**
 * Converts an error. Replies from Redis begin with a word for their kind; all other errors come from the connection.
 * @param problem  the last error event of ioredis, whose failed requests say only that the connection is closed
 */
export function failure (error: unknown, problem?: Error): RingMQError {
  if (error instanceof RingMQError) return error
  const isReply = (error as Error).name === 'ReplyError'
  const cause = isReply ? error as Error : problem ?? error as Error
  // ioredis attaches the command with its arguments, which may be a password.
  Reflect.deleteProperty(cause, 'command')
  const message = cause === error ? messageOf(error) : `${messageOf(error)} (${messageOf(cause)})`
  if (/^OOM /.test(message)) {
    return new RingMQError('QUEUE_FULL', `Redis has no more memory: ${message}`, { canRetry: true, cause })
  }
  const canRetry = cause.name === 'ReplyError'
    ? refusals.test(cause.message) || otherTransientReplies.test(cause.message)
    : !isCertificateProblem(cause)
  return new RingMQError(canRetry ? 'UNAVAILABLE' : 'STORAGE_FAILED', `Redis: ${message}`, { canRetry, cause })
}
