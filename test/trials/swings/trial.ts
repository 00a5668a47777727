/**
 * Three brokers with three threads each hold 100 synced, replicated partitions. A Java producer sends them 100 messages
 * a second, and a Java consumer reads those. In every other minute, a preloaded module makes appends so expensive that
 * each broker has work for 1.2 threads. The thread then blocks for 2 ms in each turn, and the broker sees idle cores,
 * so the trial needs no free core. It uses about half of one. Work that a thread cannot serve is forgotten, because a
 * backlog would hide the pauses of moves. With `--forced`, nothing is slowed down, and the supervisor is made to move
 * every replica in each swing.
 *
 * - **messages:** No send fails, and no message is lost, doubled or out of order.
 * - **leaders:** No election begins, and no partition changes its leader or term.
 * - **lateness:** Within two seconds of a move, no message arrives more than 300 ms after it was due. The other seconds
 *   are reported beside these, and show what the machine's other work adds.
 * - **moves:** Replicas spread and pack. No swing in the last third of the run has more than 1.2 times the most moves
 *   in the first.
 * - **memory:** After a calm swing, the brokers hold at most 1.1 times as much in the last third as in the first.
 *
 * A thread that waits for a core counts as busy, so brokers on an overloaded machine do not pack, and their messages
 * are late anyway.
 *
 * The nightly tier runs a short round with forced moves beside a broker of the last release, and does not judge times.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { metricsOf } from '../../support/programs/broker-metrics.ts'
import { topicWithThree } from '../../support/replicated-topics.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { type BrokerNode, Cluster } from '../../support/cluster.ts'
import { forcedMovesEnv, forcedMovesOf, forceMoves } from '../../support/forced-moves.ts'
import { openNetwork } from '../../support/network.ts'
import { until } from '../../support/until.ts'
import { type PacedClients, startPacedClients } from './paced-clients.ts'

const topic = 'events'
/** With expensive appends, a broker has work for this many threads. */
const busyThreads = 1.2
const lookMs = 1000
const movesMsMax = 120_000

export interface TrialOptions {
  readonly swings: number
  readonly swingMs: number
  /** The time between the first messages and the first swing, in which the code is compiled. */
  readonly warmUpMs: number
  readonly partitions: number
  readonly perSecond: number
  readonly threads: number
  /** How long a turn of an overloaded thread blocks. */
  readonly turnMs: number
  /** False makes the balancers forget that packing did not last, so that they pack in every calm swing. */
  readonly hasBackoff?: boolean
  readonly forced?: { readonly atOnce: number, readonly pauseMs: number } | undefined
  /** The checkout of an earlier release, which the third broker runs. Its replicas do not move. */
  readonly earlierRoot?: string | undefined
  readonly flags?: readonly string[]
  readonly onSwing?: (swing: Swing) => void
}

/** What has happened in about a second. */
export interface Look {
  readonly lateMs: number
  readonly moves: number
}

export interface Swing {
  readonly kind: 'spreading' | 'packing' | 'forced moves'
  readonly looks: readonly Look[]
  readonly elections: number
  /** At the swing's end, the partitions on each thread of each broker, and the memory of all brokers. */
  readonly partitions: ReadonlyArray<readonly number[]>
  readonly rssBytes: number
}

export interface Outcome {
  readonly swings: readonly Swing[]
  readonly sent: number
  readonly retried: number
  /** The partitions whose leader or term has changed. */
  readonly changedLeaders: number
  /** The duration of each forced move. */
  readonly movesMs: readonly number[]
  /** The brokers' warnings and errors since the first swing. */
  readonly warnings: readonly string[]
}

/** @throws if a send fails, or a message is lost, doubled or out of order */
export async function runTrial (options: TrialOptions): Promise<Outcome> {
  const { partitions, perSecond, forced, earlierRoot } = options
  await using stack = new AsyncDisposableStack()
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'ringmq-swings-')), path => rmSync(path, { recursive: true }))
  const env = forced !== undefined ? forcedMovesEnv({ ...forced, topic, count: partitions }) : {
    NODE_OPTIONS: `-r ${JSON.stringify(join(import.meta.dirname, 'slow-appends.cjs'))}`,
    SLOW_APPEND_MS: String(1000 * busyThreads / perSecond),
    SLOW_TURN_MS: String(options.turnMs),
    HAS_BACKOFF: String(options.hasBackoff)
  }
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder,
    flags: ['--threads', String(options.threads), '--jobs-port', '0', ...options.flags ?? []],
    foundedBy: earlierRoot,
    each: index => earlierRoot !== undefined && index === 2 ? { root: earlierRoot } : { env }
  })
  stack.defer(async () => await cluster.close())
  try {
    const admin = new ClusterClient({ addresses: cluster.addresses, answerMs: 30_000 })
    await topicWithThree(admin, cluster.addresses, topic, partitions).finally(async () => await admin.close())
    using clients = await startPacedClients(cluster.addresses, { topic, partitions, perSecond })
    await until(async () => (await clients.look()).arrived > 2 * partitions, 'messages arrive')
    // A broker loads its HTTP code at the first request, and that pause must not count as one of a move.
    await Promise.all(cluster.nodes.map(viewOf))
    await sleep(options.warmUpMs)
    return await swingAll(cluster, clients, options)
  } catch (error) {
    throw cluster.withLogs(error)
  }
}

async function swingAll (cluster: Cluster, clients: PacedClients, options: TrialOptions): Promise<Outcome> {
  const { partitions, forced, earlierRoot } = options
  const movers = cluster.nodes.slice(0, earlierRoot === undefined ? 3 : 2).map(({ process }) => process!)
  const forcedMs = (): number[] => movers.flatMap(mover => forcedMovesOf(mover).tookMs)
  const view = async () => {
    const all = await Promise.all(cluster.nodes.map(viewOf))
    const moves = sum(all.map(one => one.moves)) + (forced === undefined ? 0 : forcedMs().length)
    return { moves, elections: sum(all.map(one => one.elections)), partitions: all.map(one => one.partitions) }
  }
  const leaders = await leadersOf(cluster)
  const earlierLines = new Set(linesOf(cluster))
  const swings: Swing[] = []
  let last = await view()
  await clients.look()
  while (swings.length < options.swings) {
    const [first, end] = [last, performance.now() + options.swingMs]
    const forcedCount = forced === undefined ? 0 : (swings.length + 1) * movers.length * partitions
    const looks: Look[] = []
    // Both preloads act on this signal.
    movers.forEach(forceMoves)
    do {
      await sleep(lookMs)
      const { moves } = last
      last = await view()
      looks.push({ lateMs: (await clients.look()).lateMs, moves: last.moves - moves })
      if (performance.now() > end + movesMsMax) throw new Error('the forced moves do not end')
    } while (performance.now() < end || forcedMs().length < forcedCount)
    swings.push({
      kind: forced !== undefined ? 'forced moves' : swings.length % 2 === 0 ? 'spreading' : 'packing',
      looks,
      elections: last.elections - first.elections,
      partitions: last.partitions,
      rssBytes: sum(cluster.nodes.map(({ process }) => process!.rssBytes))
    })
    options.onSwing?.(swings.at(-1)!)
  }
  const counts = await clients.finish()
  const changedLeaders = (await leadersOf(cluster)).filter(leader => !leaders.includes(leader)).length
  const warnings = linesOf(cluster).filter(line => !earlierLines.has(line))
  return { ...counts, swings, changedLeaders, movesMs: forcedMs(), warnings }
}

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)
const linesOf = ({ nodes }: Cluster): string[] => nodes.flatMap(({ process }) => process!.errors.match(/.+/g) ?? [])

async function viewOf ({ place }: BrokerNode) {
  const valuesOf = await metricsOf({ port: place.clientPort })
  const [moves, elections] = [sum(valuesOf('partition_moves_total')), sum(valuesOf('elections_total'))]
  // The first value is the main thread's.
  return { moves, elections, partitions: valuesOf('thread_partitions').slice(1) }
}

async function leadersOf (cluster: Cluster): Promise<string[]> {
  const client = new ClusterClient({ addresses: cluster.addresses, answerMs: 30_000 })
  const { topics } = await client.metadata([topic]).finally(async () => await client.close())
  return topics[0]!.partitions.map(({ index, leaderId, leaderEpoch }) => `${index} ${leaderId} ${leaderEpoch}`)
}
