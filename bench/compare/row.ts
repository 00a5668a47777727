/** What a comparison consists of: rows of work, and the servers that do it. */
import type { Values } from '../cluster/figures.ts'
import type { Login } from '../loads/login.ts'
import type { Flush } from '../subjects.ts'

/** One broker, or the brokers of a cluster. */
export interface Target {
  readonly addresses: readonly string[]
  readonly pids: readonly number[]
  /** The checkout of RingMQ. Kafka has none. */
  readonly root?: string | undefined
  /** The port of the first broker. */
  readonly port: number
  readonly jobsPort?: number
  readonly login?: Login | undefined
  readonly topicSettings?: Readonly<Record<string, string>> | undefined
  stop(): Promise<void>
}

export interface Turn {
  /** Requests, jobs or messages; in rows of bulk work, MB. */
  readonly count: number
  readonly seconds: number
  /** The servers' CPU time, and what a JVM spent compiling. On one broker, the first includes the second. */
  readonly ranSeconds: number
  readonly compilingSeconds?: number
  /** The part of `ranSeconds` that V8's helper threads took, mostly to compile. */
  readonly helperSeconds?: number
  /** Further figures to print. */
  readonly details?: Values
}

/** A row's work on one target. */
export interface Work {
  turn(): Promise<Turn>
  /** Checks the results, and frees what the turns shared. */
  close?(): Promise<void>
}

export interface Row {
  readonly name: string
  /** The bytes that a turn adds to the page cache. As much memory is warmed before. */
  readonly bytes?: number
  /** The row counts messages, although its turns are those of bulk work. */
  readonly countsMessages?: boolean
  open(target: Target): Work | Promise<Work>
}

/** Rows that share their servers. */
export interface Group {
  readonly kind: 'plain' | 'tls' | 'cluster'
  readonly flush: Flush
  /** Bulk work has one long turn in a round, and other work has many short ones. */
  readonly isBulk: boolean
  /** Work that warms the servers up once, so that each row needs only a short warm-up of its own. */
  readonly warmUp?: Row
  /** The brokers of a cluster use TLS between them, and clients do not. */
  readonly hasTlsLinks?: boolean
  readonly roundTripMs?: number
  readonly rows: readonly Row[]
}
