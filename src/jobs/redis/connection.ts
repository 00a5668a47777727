/**
 * The connection to Redis or to a Redis Cluster. It sends each request to its node, and again after a refusal, until
 * its timeout. None is sent after its caller was told that it failed: a late claim would reserve jobs for no worker.
 */
import { systemClock } from '../../base/clock.ts'
import { retryDelayMs, startDeadline } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { startTimer } from '../../client/timers.ts'
import { RedisCluster } from './cluster.ts'
import { type LinkOptions, loadIORedis, type RedisClass } from './link.ts'
import { RedisNode } from './node.ts'
import { type Argument, closedError, type Commands, type Kind, replyOf, type Request } from './request.ts'

export type RedisConnectionOptions = Omit<LinkOptions, 'Redis'>

/** The requests for one key that wait for their retry, oldest first. */
interface Held {
  readonly requests: Set<Request>
  readonly cancel: () => void
}

/** The first retries follow at once, because a redirection may lead to another. */
const promptRetries = 2
/** Bounds the pause between retries, which delays a call after its node has recovered. */
const backOffStepsMax = 4

export class RedisConnection {
  readonly isCluster: boolean
  readonly timeoutMs: number
  /** The smallest `maxmemory` of the servers at the start, or Infinity. */
  memoryBytesMax = Infinity
  /** The error for a server that could have lost jobs in a crash at the start. */
  loss: RingMQError | undefined
  readonly #servers: RedisNode | RedisCluster
  readonly #held = new Map<string, Held>()
  #isClosed = false

  private constructor (given: RedisConnectionOptions, Redis: RedisClass) {
    this.isCluster = given.isCluster
    this.timeoutMs = given.timeoutMs
    const [options, onRefusal] = [{ ...given, Redis }, this.#onRefusal.bind(this)]
    this.#servers = given.isCluster
      ? new RedisCluster(options, { onRefusal, onRemoval: node => this.#onRemoval(node) })
      : new RedisNode(options, new URL(given.url).host, { onRefusal, onProblem: () => {} })
  }

  /** Connects, with a single attempt. @throws RingMQError  UNAVAILABLE, STORAGE_FAILED */
  static async open (options: RedisConnectionOptions): Promise<RedisConnection> {
    const connection = new RedisConnection(options, await loadIORedis())
    try {
      const links = [await connection.#servers.open()].flat()
      connection.memoryBytesMax = Math.min(...links.map(link => link.memoryBytesMax || Infinity))
      connection.loss = links.find(link => link.loss !== undefined)?.loss
    } catch (error) {
      connection.close()
      throw error
    }
    return connection
  }

  get isPartlyDown (): boolean {
    return this.#servers instanceof RedisCluster &&
      this.#servers.nodes.values().some(({ problem, requests }) => problem !== undefined && requests.size > 0)
  }

  close (): void {
    this.#isClosed = true
    this.#servers.close()
    for (const node of this.#nodes) node.close()
    for (const { cancel } of this.#held.values()) cancel()
    for (const { requests } of [...this.#nodes, ...this.#held.values()]) {
      for (const request of requests) request.reject(closedError())
    }
  }

  /** Sends one command. @throws RingMQError  UNAVAILABLE, QUEUE_FULL, STORAGE_FAILED, CLOSED */
  run<T> (
    kind: Kind,
    key: string,
    command: (client: Commands) => Promise<T>,
    words: readonly Argument[] = [],
    isUrgent = false
  ): Promise<T> {
    if (this.#isClosed) return Promise.reject(closedError())
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const end = (): void => {
      cancel()
      request.among?.delete(request)
    }
    const request: Request = {
      kind,
      isUrgent,
      // A single server refuses all keys alike, and its puts draw their ids in the order in which they arrive.
      key: this.isCluster ? key : '',
      command,
      words,
      resolve: response => {
        end()
        resolve(response as T)
      },
      reject: error => {
        end()
        reject(this.isCluster ? error : withAdvice(error))
      },
      among: undefined,
      turn: 0,
      sends: 0,
      losses: 0,
      isAsking: false,
      refusal: undefined
    }
    const cancel = startDeadline(systemClock.monotonicMs() + this.timeoutMs, () => this.#timeOut(request))
    const held = kind === 'read' ? undefined : this.#held.get(request.key)
    if (held === undefined) this.#nodeOf(key).laneFor(isUrgent).add(request)
    else request.among = held.requests.add(request)
    return promise
  }

  get #nodes (): RedisNode[] {
    const nodes = this.#servers instanceof RedisNode ? [this.#servers] : [...this.#servers.nodes.values()]
    return nodes.flatMap(({ lanes }) => lanes)
  }

  #nodeOf (key: string, askAt?: string): RedisNode {
    if (this.#servers instanceof RedisNode) return this.#servers
    return askAt === undefined ? this.#servers.nodeOf(key) : this.#servers.nodeAt(askAt)
  }

  #timeOut (request: Request): void {
    const node = this.#nodes.find(({ requests }) => requests === request.among)
    const problem = node?.problem ?? request.refusal
    const reason = problem === undefined ? '' : ` (${problem.message.replace(/^Redis: /, '')})`
    const message = `Redis: no response within ${this.timeoutMs} ms${reason}`
    const error = new RingMQError('UNAVAILABLE', message, { canRetry: true, cause: problem?.cause })
    request.reject(error)
    // Keep a link that has not had half of the time, or on which the server has refused: it may not be at fault.
    if (node?.problem !== undefined) node.dropLinks(error, systemClock.monotonicMs() - this.timeoutMs / 2)
  }

  #onRefusal (node: RedisNode, refused: Request, error: RingMQError): void {
    const reply = replyOf(error)
    if (!this.isCluster && /^(MOVED|ASK) /.test(reply)) return refused.reject(error)
    const askAt = this.#servers instanceof RedisCluster ? this.#servers.onRefusal(node, reply) : undefined
    refused.sends--
    // Later changes of the key are taken back too, so that none overtakes this one.
    const isRelated = (request: Request): boolean => request.key === refused.key && request.kind !== 'read'
    for (const request of refused.kind === 'read' ? [refused] : [...node.requests].filter(isRelated)) {
      request.refusal = error
      this.#hold(request, askAt)
    }
    // After a failover, only a new connection leads to the new primary.
    if (/^(READONLY|MASTERDOWN) /.test(reply)) node.dropLinks(error)
  }

  #onRemoval (node: RedisNode): void {
    for (const { requests } of node.lanes) for (const request of requests) this.#hold(request, undefined)
  }

  /** Takes a request back from its node, and sends it again after a pause. */
  #hold (request: Request, askAt: string | undefined): void {
    const { key } = request
    request.among!.delete(request)
    const steps = Math.min(++request.turn - promptRetries, backOffStepsMax)
    const held = this.#held.get(key) ?? {
      requests: new Set(),
      cancel: startTimer(steps > 0 && askAt === undefined ? retryDelayMs(steps) : 0, () => {
        this.#held.delete(key)
        for (const request of held.requests) {
          request.isAsking = askAt !== undefined
          this.#nodeOf(key, askAt).laneFor(request.isUrgent).add(request)
        }
      })
    }
    this.#held.set(key, held)
    request.among = held.requests.add(request)
  }
}

function withAdvice (error: RingMQError): RingMQError {
  if (!/^(MOVED|ASK|CROSSSLOT) |^ERR Script attempted to access/.test(replyOf(error))) return error
  const message = `this Redis is a node of a cluster: give RedisStorage the option isCluster: true (${replyOf(error)})`
  return new RingMQError('STORAGE_FAILED', message, { cause: error.cause })
}
