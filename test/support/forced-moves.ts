/** Makes a broker's supervisor move the replicas of a topic, each to the next thread, whatever its balancer wants. */
import { join } from 'node:path'
import type { BrokerProcess } from './broker-process.ts'

export interface ForcedMoves {
  readonly topic: string
  /** This many replicas move at once. The next ones follow `pauseMs` after the last has arrived. */
  readonly atOnce: number
  readonly pauseMs: number
  /** Each call of {@link forceMoves} chooses this many replicas at random. */
  readonly count: number
}

/** Returns the environment of such a broker. Its replicas begin spread, and its balancer does not pack them. */
export const forcedMovesEnv = (moves: ForcedMoves, nodeOptions = ''): Record<string, string> => ({
  NODE_OPTIONS: `${nodeOptions} -r ${JSON.stringify(join(import.meta.dirname, 'forced-moves.cjs'))}`,
  FORCED_MOVES: JSON.stringify(moves),
  RINGMQ_THREAD_PLACEMENT: 'spread'
})

export function forceMoves ({ pid }: BrokerProcess): void {
  process.kill(pid, 'SIGUSR2')
}

/** Returns the durations of the moves that have ended, and the number of the others. It is exact after a kill. */
export function forcedMovesOf (
  { output }: BrokerProcess
): { readonly tookMs: number[], readonly runningCount: number } {
  const tookMs = Array.from(output.matchAll(/^a forced move took (\d+) ms$/gm), ([, ms]) => Number(ms))
  return { tookMs, runningCount: output.split('a forced move begins').length - 1 - tookMs.length }
}
