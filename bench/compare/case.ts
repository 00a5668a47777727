/** What a comparison consists of: cases of work, and the servers that do it. */
import type { Values } from '../cluster/figures.ts'
import type { Login } from '../../test/support/wire/login.ts'
import type { Flush } from '../../test/support/programs/subjects.ts'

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
  /** Where Java clients connect with TLS and SCRAM, if they do, and their settings for that. */
  readonly tls?: { readonly addresses: readonly string[], readonly propertiesFile: string } | undefined
  readonly topicSettings?: Readonly<Record<string, string>> | undefined
  /** Ends a single broker and starts it again, which changes `pids`. */
  readonly restart?: (signal: NodeJS.Signals) => Promise<void>
  /** Returns a single broker's counterpart with TLS and SCRAM, which the caller must stop. See {@link Group.hasTls}. */
  readonly secured?: () => Promise<Target>
  stop(): Promise<void>
}

export interface Turn {
  /** Requests, jobs or messages; in cases of bulk work, MB. */
  readonly count: number
  readonly seconds: number
  /** The servers' CPU time. Most cases leave out a JVM's compilers, as `cpu.ts` does. */
  readonly ranSeconds: number
  /** The share of a JVM's whole CPU time that its compilers took. */
  readonly compilingShare?: number | undefined
  /** Further figures to print. */
  readonly details?: Values
}

/** A case's work on one target. */
export interface Work {
  /** Resolves when the first turn can begin. */
  readonly ready?: Promise<void>
  turn(): Promise<Turn>
  /** Checks the results, and frees what the turns shared. */
  close?(): Promise<unknown>
}

export interface BenchCase {
  readonly name: string
  /** The bytes that a turn adds to the page cache. As much memory is warmed before. */
  readonly bytes?: number
  /** The case counts messages, although its turns are those of bulk work. */
  readonly countsMessages?: boolean
  /** The case measures servers that have just started, so it has no warm-up. */
  readonly isCold?: boolean
  /** How many unmeasured turns every server gets, unless it is the usual number. */
  readonly warmUpTurns?: number
  open(target: Target): Work | Promise<Work>
  /** With this, each round has new brokers, which idle between this and their turn. */
  readonly beforeIdling?: (target: Target) => Promise<void>
}

/** Cases that share their servers. */
export interface Group {
  readonly kind: 'plain' | 'tls' | 'cluster'
  readonly flush: Flush
  /** Bulk work has one long turn in a round, and other work has many short ones. */
  readonly isBulk: boolean
  /** Work that warms the servers up once, so that each case needs only a short warm-up of its own. */
  readonly warmUp?: BenchCase
  /**
   * The brokers of a cluster use TLS between them, and so do their Java clients. A single Kafka broker gets a further
   * listener with TLS, so that it need not warm up twice.
   */
  readonly hasTls?: true
  readonly roundTripMs?: number
  readonly cases: readonly BenchCase[]
}
