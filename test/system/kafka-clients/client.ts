/** What the tests ask of a client, whatever language it is written in. */
import type { Login, Mechanism } from './login.ts'

export interface Sample {
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly (readonly [name: string, value: string | null])[]
}

export type Codec = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

/** Where a check works: partition 0 of the topic unless it says otherwise. */
export interface Target {
  /** HOST:PORT, or several with commas between. */
  readonly broker: string
  readonly topic: string
  /** Only `produce` and `join` use it. Without it, they connect in plaintext. */
  readonly login?: Login
}

export interface ProduceOptions {
  readonly codec?: Codec
  /** Sent by an idempotent producer, in batches of at most some hundred records. */
  readonly idempotent?: boolean
}

/** Which messages of transactions a consumer gets, by Kafka's names. */
export type Isolation = 'read_committed' | 'read_uncommitted'

/** How a member reads, where a check needs something other than its driver's defaults. */
export interface Reading {
  readonly isolation: Isolation
  /** Kafka's `auto.offset.reset`. A client that lacks `none` takes `latest`. */
  readonly reset: 'latest' | 'none'
}

export interface Client {
  readonly name: string
  /**
   * Those of the common checks that it has the means for; all by default, `file` where the methods for files are there.
   */
  readonly checks?: readonly string[]
  /** Those it can write. */
  readonly codecs: readonly Codec[]
  /** The logins that its driver can use; none by default. */
  readonly mechanisms?: readonly Mechanism[]
  /** It has no way to leave out what is not committed. */
  readonly readsAll?: boolean
  /** False for records that this client has no way to express. */
  canSend?(sample: Sample): boolean
  /** Installs or builds what it needs. @throws if the client cannot be had */
  prepare(): Promise<void>
  /** Sends the records in order, to partition 0, and waits until all are acknowledged. */
  produce(target: Target, samples: readonly Sample[], options?: ProduceOptions): Promise<void>
  /**
   * Reads `count` records from the start of partition 0, without a group if the client can. Left out: with the
   * isolation that it has by default.
   */
  consume(target: Target, count: number, isolation?: Isolation): Promise<Sample[]>
  /**
   * Starts a member that reads the topic from the beginning where nothing is committed.
   * @param reading  only the drivers of Java, confluent-kafka, franz-go and kafkajs use it
   */
  join?(target: Target, group: string, reading?: Reading): Promise<Member>
  /** Sends a text file, one record a line. */
  produceFile?(target: Target, path: string): Promise<void>
  /** Writes the values of the first `count` records to a file, one a line. */
  consumeFile?(target: Target, path: string, count: number): Promise<void>
  /** It asks the coordinator to end transactions that nothing was written to; Kafka and RingMQ refuse that. */
  readonly endsEmpty?: boolean
  /** Opens a producer with a transactional id. */
  transact?(broker: string, id: string, timeoutMs: number): Promise<TransactionalProducer>
  /**
   * The words that start a program which copies a topic into another one, in transactions with the offsets of what it
   * has read.
   */
  readonly chain?: Chain
  /** Checks that only this client has. */
  readonly extra?: Readonly<Record<string, (target: Target) => Promise<void>>>
}

export interface Link {
  readonly broker: string
  readonly input: string
  readonly output: string
  readonly group: string
  /** Of its transactions. */
  readonly id: string
}

export interface Chain {
  /** It cannot say as which member of the group it commits offsets, so two of them could do the same work. */
  readonly isAlone?: boolean
  command(link: Link): Promise<readonly [string, ...string[]]>
}

/** Each call waits for its end, and throws what the client does. */
export interface TransactionalProducer {
  /** The first one fences earlier producers with the same id. */
  begin(): Promise<void>
  /** To partition 0, until all are acknowledged. */
  send(topic: string, values: readonly string[]): Promise<void>
  commit(): Promise<void>
  abort(): Promise<void>
  close(): Promise<void>
}

/** A running member of a consumer group. */
export class Member {
  readonly #close: () => Promise<void>
  /** Its partitions, ascending. */
  assigned: number[] = []
  /** What it was given, as `partition-offset`. */
  readonly received = new Set<string>()
  /** The same with repeats, and with `assigned` for each change of its partitions. */
  readonly history: string[] = []
  /** Acknowledged commits: the offset to go on from, by partition. Some clients do not tell their users. */
  readonly committed = new Map<number, number>()
  failure: Error | undefined
  /** Called after each change. */
  onChange: (() => void) | undefined

  constructor (close: () => Promise<void>) {
    this.#close = close
  }

  take (partition: number, offset: number): void {
    this.received.add(`${partition}-${offset}`)
    this.history.push(`${partition}-${offset}`)
    this.onChange?.()
  }

  commit (partition: number, offset: number): void {
    this.committed.set(partition, offset)
    this.onChange?.()
  }

  assign (partitions: readonly number[]): void {
    this.assigned = partitions.toSorted((a, b) => a - b)
    this.history.push('assigned')
    this.onChange?.()
  }

  fail (error: Error): void {
    this.failure = error
    this.onChange?.()
  }

  /** Leaves the group, its offsets committed. */
  async close (): Promise<void> {
    await this.#close()
  }
}

/**
 * Waits until the members are as `isThere` wants them. @throws if one fails, or with what they are like when the time
 * is over
 */
export async function until (
  what: string,
  members: readonly Member[],
  isThere: () => boolean,
  withinMs = 90_000
): Promise<void> {
  const done = Promise.withResolvers<void>()
  const check = (): void => {
    const failure = members.find(member => member.failure !== undefined)?.failure
    if (failure !== undefined) done.reject(failure)
    else if (isThere()) done.resolve()
  }
  const timer = setTimeout(() => {
    const state = members.map(({ assigned, received }) => `[${assigned.join(' ')}] with ${received.size} records`)
    done.reject(new Error(`not within ${withinMs} ms: ${what}; the members hold ${state.join(' and ')}`))
  }, withinMs)
  for (const member of members) member.onChange = check
  check()
  await done.promise.finally(() => {
    clearTimeout(timer)
    for (const member of members) member.onChange = undefined
  })
}
