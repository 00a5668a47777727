/** Provides what a thread needs to move client connections to other threads: actor placement and thread loads. */
import type { ThreadIndex } from '../../base/ids.ts'
import { countersByThread, metrics } from '../../runtime/metrics/metrics.ts'
import { copySocket, nameSocket } from '../../runtime/linux/socket-copy.ts'
import type { MoveOptions } from '../../net/kafka/moves/connection-moves.ts'
import type { ThreadLoad } from '../../runtime/threads/thread-load.ts'
import { threadOf } from '../../runtime/actors/placement.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { ReactorInit } from '../actor-specs.ts'

/** Returns the options for moving connections between threads, or undefined if connections are never moved. */
export function moveOptions (
  context: ThreadContext<ReactorInit>,
  load: ThreadLoad,
  startedThreads: () => number
): MoveOptions | undefined {
  const { init: { movesConnections, listenerConfigs, metrics: words }, system, thread, openPort } = context
  if (movesConnections !== true || openPort === undefined) return undefined
  const [, ...allCounters] = countersByThread(words)
  return {
    thread,
    startedThreads,
    listeners: listenerConfigs,
    threadOf: actor => threadOf(system.placement.lookup(actor)),
    utilizationOf: other => allCounters[other]!.at(metrics.loopUtilization),
    isOverloaded: other => allCounters[other]!.at(metrics.overloaded) === 1,
    load,
    nameSocket,
    copySocket,
    openPort: other => openPort(other as ThreadIndex)
  }
}
