/** `consume` reads one or all partitions directly from their leaders, and prints plain lines or JSON lines. */
import {
  type DamagedBatch,
  messagesIn,
  readBatches,
  type ReadPosition,
  type ReceivedMessage
} from '../../client/reader/topic-reader.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import { ClosedError } from '../../client/errors/connection-error.ts'
import { RingMQError } from '../../client/errors/error.ts'
import type { Session } from '../client-session.ts'
import { type ConsumeFlags, findRange } from './consume-range.ts'
import { messageAsJson, printNote } from '../terminal/output.ts'
import { GatheredOutput, isStdoutClosed } from '../terminal/stdout.ts'
import { onStopSignal } from '../terminal/stop-signal.ts'
import { plural } from '../terminal/table.ts'
import { commandLine } from '../command-line.ts'

const newline = Buffer.from('\n')
const tab = Buffer.from('\t')
const nothing = Buffer.alloc(0)
/** The interval at which --follow checks for new partitions. */
const growthMs = 5000

/**
 * Without --follow, the command stops at the end offsets that it saw at its start. The plain format is each message's
 * bytes and one \n, so a file of lines comes back byte for byte (a missing final \n is added).
 */
export async function consume (session: Session, flags: ConsumeFlags): Promise<void> {
  const { config, cluster, logger } = session
  const stop = new AbortController()
  const { topic: name, positions, grows, isolation, isWanted } = await findRange(session, flags, stop.signal)
  const countMax = config.count < 0 ? Infinity : config.count

  // Closing the connections also ends a wait for a response or for a new leader.
  const allowSignals = onStopSignal(() => {
    stop.abort()
    cluster.close()
  })
  const output = new GatheredOutput()
  let count = 0
  let heldCount = 0
  try {
    if (countMax === 0) return
    for await (const fetched of readBatches(cluster, name, positions, stop.signal, {
      growthMs: flags.follow === true && grows ? growthMs : undefined,
      isolation,
      rack: flags.clientRack
    })) {
      const onDamage = ({ first, last, reason }: DamagedBatch): void => {
        printNote(
          `skipped unreadable offsets ${first} to ${last} of partition ${fetched.partition}: ${reason}`
        )
      }
      for (const message of messagesIn(fetched, onDamage)) {
        if (!isWanted(message)) continue
        output.write(
          flags.json === true
            ? [
              Buffer.from(JSON.stringify({ topic: name, partition: fetched.partition, ...messageAsJson(message) })),
              newline
            ]
            : plainLine(message, flags.withKeys === true)
        )
        if (output.isFull) await output.flush()
        if (++count >= countMax || isStdoutClosed()) stop.abort()
        if (stop.signal.aborted) break
      }
      await output.flush() // Show these messages before waiting for more.
      if (stop.signal.aborted) break
    }
    if (isolation === 'read-committed' && !stop.signal.aborted) heldCount = await countHeld(cluster, name, positions)
  } catch (error) {
    if (!(error instanceof ClosedError)) throw error
  } finally {
    allowSignals()
  }
  logger?.info({ topic: name, messages: count }, 'messages consumed')
  if (heldCount > 0) {
    printNote(
      `note: an open transaction holds up further messages in ${plural(heldCount, 'partition')}; see ${
        commandLine(`transactions list --topic ${name}`, config)
      }`
    )
  } else if (count === 0 && flags.follow !== true && process.stderr.isTTY) {
    printNote(
      `no messages in ${name} from that position on; see ${commandLine(`describe-topic --topic ${name}`, config)}`
    )
  }
}

/** With keys, a tombstone has no tab, which distinguishes it from an empty value. */
function plainLine ({ key, value }: ReceivedMessage, showsKey: boolean): Uint8Array[] {
  if (!showsKey) return [value ?? nothing, newline]
  return value === null ? [key ?? nothing, newline] : [key ?? nothing, tab, value, newline]
}

/** Counts the partitions in which reading stopped at an open transaction. */
async function countHeld (cluster: Cluster, name: string, positions: readonly ReadPosition[]): Promise<number> {
  const partitions = positions.map(({ partition }) => partition)
  try {
    // Read the end offsets before the last stable offsets, so that messages that arrive in between do not look held up.
    const { topic, offsets } = await cluster.topicWithOffsets(name, () => partitions)
    const lastStableOffsets = await cluster.offsetsAt(topic, partitions, -1, 'read-committed')
    return positions.filter(({ partition, end }) =>
      end === lastStableOffsets.get(partition) && end < offsets.get(partition)!.end
    ).length
  } catch (error) {
    if (error instanceof RingMQError) return 0 // The messages are printed, so a failed hint is not an error.
    throw error
  }
}
