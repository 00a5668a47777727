/**
 * Asks for metadata so that no single broker can hold the client up or mislead it. A broker that is slow to respond is
 * overtaken by the next one, and a response that may be outdated is compared with those of other brokers.
 */
import { formatAddress, type HostPort } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { brokerIdOf } from '../../protocol/domain/thread-node.ts'
import { metadata } from '../../protocol/apis/metadata.ts'
import { startDeadline } from '../deadlines.ts'
import { AccessError } from '../errors/access-error.ts'
import { ClosedError, ConnectionError } from '../errors/connection-error.ts'
import { type BrokerList, isSameAddress, wholeBrokers } from './broker-list.ts'
import type { Connection } from './connection.ts'
import { hasHigherEpochs, LeaderEpochs, type Metadata } from './leader-epochs.ts'

/** The longest wait for one broker before the client also asks the next, or does without that broker's view. */
const overdueMsMax = 1000
/** How long a broker that has responded well is used without another check. */
const trustMs = 1000
/** The most brokers that one comparison asks. Later comparisons ask others. */
const comparedMax = 4

export interface Pool {
  readonly timeoutMs: number
  readonly responseTimeoutMs: number
  connect(address: HostPort): Promise<Connection>
  /** Checks where a connection leads; see destinations.ts. */
  confirm(connection: Connection, response?: Metadata): Promise<Connection>
  /** Refuses brokers that are too old; see level-check.ts. */
  checkLevel(connection: Connection): Promise<void>
  /** Whether the last connection to this address is open; undefined if there has been none. */
  isOpen(address: HostPort): boolean | undefined
}

type Request<T> = (connection: Connection) => Promise<T>
interface Answer<T = Metadata> {
  readonly address: HostPort
  readonly response: T
}

export const metadataRequest =
  (names: readonly string[] | null, create: boolean, nameFilter: string[] = []): Request<Metadata> => connection =>
    connection.request(metadata, 12, {
      topics: names?.map(name => ({ name })) ?? null,
      allowAutoTopicCreation: create,
      comparesBrokers: true,
      nameFilter
    })

const absentCount = ({ topics }: Metadata): number =>
  topics.filter(({ errorCode }) => errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION).length
const isBetter = (a: Metadata, b: Metadata): boolean =>
  a.isInDoubt === b.isInDoubt ? hasHigherEpochs(a, b) : b.isInDoubt

export class Lookups {
  readonly epochs = new LeaderEpochs()
  /** Whether the last topic that was not found may exist all the same, because no up-to-date broker responded. */
  isAbsenceInDoubt = false
  /** Whether the last lookup found only brokers that have no controller or are behind it. */
  isInDoubt = false
  readonly #list: BrokerList
  readonly #pool: Pool
  /** The addresses at which a lookup is overdue. */
  readonly #overdue = new Set<string>()
  #turn = 0
  #checkedAtMs = -Infinity
  #check: Promise<unknown> | undefined

  constructor (list: BrokerList, pool: Pool) {
    this.#list = list
    this.#pool = pool
  }

  /** Returns a connection to a broker that has lately proved to be usable, or to the only one. */
  async connection (): Promise<Connection> {
    if (this.#list.hasChoice) await this.check()
    return await this.ask(async connection => connection)
  }

  /** Renews the list of brokers and the choice among them, unless that has just happened. */
  async check (): Promise<void> {
    if (systemClock.monotonicMs() - this.#checkedAtMs >= trustMs) {
      this.#check ??= this.metadata([], false).finally(() => (this.#check = undefined))
    }
    await this.#check
  }

  /**
   * Returns the first response to a request that may be sent to several brokers.
   * @param isAgain  whether an earlier response was of no use, so that the brokers take turns in being asked first
   */
  async ask<T> (request: Request<T>, isAgain = false): Promise<T> {
    const preferred = isAgain ? this.#inTurn(this.#list.brokers)[0] : undefined
    const checked: Request<T> = async connection => await request(await this.#pool.confirm(connection))
    const { address, response } = await this.#first(checked, preferred)
    if (!isAgain) this.#list.source = address
    return response
  }

  async metadata (names: readonly string[] | null, create: boolean, nameFilter?: string[]): Promise<Metadata> {
    const request = this.#checkedMetadata(names, create, nameFilter)
    let answer = await this.#first(request)
    if (!this.#isSound(answer.response) || this.epochs.takeComparison(answer.response)) {
      answer = await this.#compare(request, answer)
    }
    if (absentCount(answer.response) > 0) answer = await this.#confirmAbsence(request, answer)
    const { address, response } = answer
    this.epochs.accept(response)
    this.isInDoubt = response.isInDoubt
    for (const name of names ?? []) this.#list.noteTopic(name)
    this.#list.replace(response.brokers)
    this.#list.source = address
    this.#checkedAtMs = systemClock.monotonicMs()
    return response
  }

  /**
   * Whether a broker leads none of the partitions that it shares with others. That happens within a second if it is
   * frozen or cut off, long before it is fenced. A broker that is only slow keeps its partitions.
   * @param topics  are examined besides those that the client has used
   */
  async isDeposed (address: HostPort, topics: readonly string[]): Promise<boolean> {
    const [node] = this.#list.nodes.entries().find(([, known]) => isSameAddress(known, address)) ?? []
    if (node === undefined || !this.#list.hasChoice) return false
    const id = brokerIdOf(node)
    // A client that only talks to a coordinator knows no such partition, so it looks at all that it may see.
    for (const names of [[...this.#list.topics, ...topics], null]) {
      const { response } = await this.#first(this.#checkedMetadata(names, false))
      const shared = response.topics.flatMap(({ partitions }) => partitions)
        .filter(({ replicaNodes }) => replicaNodes.length > 1 && replicaNodes.includes(id))
      if (shared.length > 0) return shared.every(({ leaderId }) => brokerIdOf(leaderId) !== id)
    }
    return false
  }

  /** The response itself shows where the connection leads, but too late for a request that may create a topic. */
  #checkedMetadata (names: readonly string[] | null, create: boolean, nameFilter?: string[]): Request<Metadata> {
    return async connection => {
      if (create) await this.#pool.confirm(connection)
      const response = await metadataRequest(names, create, nameFilter)(connection)
      await this.#pool.confirm(connection, response)
      return response
    }
  }

  #isSound (response: Metadata): boolean {
    return !response.isInDoubt && !this.epochs.isOutdated(response)
  }

  /** Returns the best of `first` and what other brokers respond in time. */
  async #compare (request: Request<Metadata>, first: Answer): Promise<Answer> {
    const listed = wholeBrokers(first.response.brokers)
    // A broker that is behind may not know the brokers that have joined or returned.
    const known = this.#isSound(first.response) ? listed : [...listed, ...this.#list.brokers, ...this.#list.bootstrap]
    const others = this.#inTurn(distinct(known).filter(address => !isSameAddress(address, first.address)))
    if (known.length <= 1) return first
    let best = first
    const { promise: convinced, resolve } = Promise.withResolvers<void>()
    const views = others.slice(0, comparedMax).map(async address => {
      const other = await this.#viewOf(address, request, first)
      if (other === undefined || !isBetter(other.response, best.response)) return
      best = other
      if (this.#isSound(other.response)) resolve()
    })
    await Promise.race([convinced, Promise.all(views)])
    return best
  }

  /** Asks the active controller about topics that a broker does not know. Any other broker may just be behind. */
  async #confirmAbsence (request: Request<Metadata>, answer: Answer): Promise<Answer> {
    const { brokers, controllerId } = answer.response
    const controller = brokers.find(({ nodeId }) => nodeId === controllerId)
    const isFinal = controller === undefined || wholeBrokers(brokers).length === 1 ||
      isSameAddress(controller, answer.address)
    const final = isFinal ? answer : await this.#viewOf(controller, request, answer)
    this.isAbsenceInDoubt = final?.response.isInDoubt ?? true
    return !this.isAbsenceInDoubt && absentCount(final!.response) < absentCount(answer.response) ? final! : answer
  }

  /** Returns undefined if the broker fails, is slow, or belongs to another cluster than `first`. */
  async #viewOf ({ host, port }: HostPort, request: Request<Metadata>, first: Answer): Promise<Answer | undefined> {
    const address = { host, port }
    if (this.#overdue.has(formatAddress(address))) return undefined
    const response = await new Promise<Metadata | undefined>(resolve => {
      const giveUp = (): void => resolve(undefined)
      this.#send(address, request, giveUp).then(resolve, giveUp)
    })
    return response?.clusterId === first.response.clusterId ? { address, response } : undefined
  }

  /**
   * Asks one broker after another until one responds. If an old connection fails, its broker gets a second turn.
   * @throws ConnectionError  the error of the first broker that failed
   * @throws AccessError  a broker rejected the login, or TLS failed with one broker and no other is reachable
   */
  async #first<T> (request: Request<T>, preferred?: HostPort): Promise<Answer<T>> {
    const addresses = this.#candidates(preferred)
    const { promise, resolve, reject } = Promise.withResolvers<Answer<T>>()
    let inFlight = 0
    let failure: unknown
    let redialUntilMs = systemClock.monotonicMs() + this.#pool.timeoutMs - this.#pool.responseTimeoutMs
    const askNext = (): void => {
      const address = addresses.shift()
      if (address === undefined) return inFlight === 0 ? reject(failure) : undefined
      inFlight++
      const isOld = this.#pool.isOpen(address) === true
      let isSent = false
      const send: Request<T> = connection => {
        isSent = true
        return request(connection)
      }
      this.#send(address, send, askNext).then(response => resolve({ address, response }), (error: unknown) => {
        inFlight--
        if (isOld && isSent && error instanceof ConnectionError && systemClock.monotonicMs() < redialUntilMs) {
          redialUntilMs = 0
          addresses.push(address)
        } else if (endsSearch(error, isSent)) return reject(error)
        if (failure === undefined || error instanceof AccessError) failure = error
        askNext()
      })
    }
    askNext()
    return await promise.finally(() => {
      addresses.length = 0
      redialUntilMs = 0
    })
  }

  async #send<T> (address: HostPort, request: Request<T>, onOverdue: () => void): Promise<T> {
    const name = formatAddress(address)
    const overdueMs = Math.min(overdueMsMax, this.#pool.responseTimeoutMs / 2)
    const cancel = startDeadline(systemClock.monotonicMs() + overdueMs, () => {
      this.#overdue.add(name)
      onOverdue()
    })
    try {
      const connection = await this.#pool.connect(address)
      const [response] = await Promise.all([request(connection), this.#pool.checkLevel(connection)])
      return response
    } finally {
      cancel()
      this.#overdue.delete(name)
    }
  }

  /** Returns all known addresses, those most likely to respond first. A frozen broker still accepts connections. */
  #candidates (preferred = this.#list.source): HostPort[] {
    const list = this.#list
    const rank = (address: HostPort): number => {
      const isOpen = this.#pool.isOpen(address)
      if (this.#overdue.has(formatAddress(address)) || list.hasDeparted(address)) return 4
      return isOpen === false ? 3 : isSameAddress(address, preferred) ? 0 : isOpen === true ? 1 : 2
    }
    const all = distinct([...preferred === undefined ? [] : [preferred], ...list.bootstrap, ...list.brokers])
    return all.sort((a, b) => rank(a) - rank(b))
  }

  #inTurn (addresses: readonly HostPort[]): HostPort[] {
    const start = this.#turn++ % Math.max(addresses.length, 1)
    return [...addresses.slice(start), ...addresses.slice(0, start)]
  }
}

export const distinct = (addresses: readonly HostPort[]): HostPort[] => [
  ...new Map(addresses.map(address => [formatAddress(address), address])).values()
]

/**
 * A rejected login would fail on every broker, whereas each has its own certificate. A request that has timed out has
 * used up the caller's time.
 */
function endsSearch (error: unknown, isSent: boolean): boolean {
  if (error instanceof AccessError) return error.code === 'SASL_AUTHENTICATION_FAILED'
  return error instanceof ClosedError || (isSent && (!(error instanceof ConnectionError) || error.code === 'TIMEOUT'))
}
