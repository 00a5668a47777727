/** What a comparison consists of: rows of work, and the servers that do it. */
import type { Values } from '../cluster/figures.ts'
import type { Login } from '../loads/login.ts'
import type { Flush } from '../subjects.ts'

/** One broker, or the brokers of a cluster. */
export interface Target {
  readonly addresses: readonly string[]
  readonly pids: readonly number[]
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
  /** The servers' CPU time, and the part of it that a JVM spent compiling. */
  readonly ranSeconds: number
  readonly compilingSeconds?: number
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
  open(target: Target): Work | Promise<Work>
  /** Begins to count something over several rounds, and returns the function that ends the count. */
  count?(target: Target): Promise<() => Promise<Values>>
}

/** Rows that share their servers. */
export interface Group {
  readonly kind: 'plain' | 'tls' | 'cluster'
  readonly flush: Flush
  /** Bulk work has one long turn in a round, and other work has many short ones. */
  readonly isBulk: boolean
  readonly rows: readonly Row[]
}
