/** `consume` reads one or all partitions directly from their leaders, and prints plain lines or JSON lines. */
import { type DamagedBatch, messagesIn, readBatches, type ReadPosition } from '../../client/reader/topic-reader.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import { ClosedError } from '../../client/errors/connection-error.ts'
import { RingMQError } from '../../client/errors/error.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import { type ConsumeFlags, findRange } from './consume-range.ts'
import { openDecoder } from './decoding.ts'
import { MessagePrinter } from './message-printer.ts'
import { printNote } from '../terminal/output.ts'
import { isStdoutClosed } from '../terminal/stdout.ts'
import { onStopSignal } from '../terminal/stop-signal.ts'
import { plural } from '../terminal/table.ts'
import { commandLine, shellWord } from '../command-line.ts'

/** The interval at which --follow checks for new partitions. */
const growthMs = 5000

/** Without --follow, the command stops at the end offsets that it saw at its start. */
export async function consume (session: Session, flags: ConsumeFlags): Promise<void> {
  const { config, cluster, logger } = session
  const stop = new AbortController()
  const groups = flags.group === undefined ? undefined : await import('./consume-group.ts')
  groups?.checkGroupFlags(flags)
  const decoder = await openDecoder(session, config.topic, flags)
  const range = await findRange(session, flags, stop.signal, decoder)
  const { topic: name, positions: whole, grows, isolation, isWanted } = range
  const printer = new MessagePrinter(config, flags)
  if (config.count === 0) return
  if (groups !== undefined && flags.follow === true) {
    return await groups.followAsMember(session, flags, printer, decoder)
  }
  const group = await groups?.resumeGroup(session, flags.group!, whole)
  const positions = group?.positions ?? whole

  // Closing the connections also ends a wait for a response or for a new leader.
  const allowSignals = onStopSignal(() => {
    stop.abort()
    cluster.close()
  })
  let [heldCount, isDamaged] = [0, false]
  try {
    for await (const fetched of readBatches(cluster, name, positions, stop.signal, {
      growthMs: flags.follow === true && grows ? growthMs : undefined,
      isolation,
      rack: flags.clientRack,
      epochs: group?.epochs
    })) {
      const onDamage = ({ first, last, reason }: DamagedBatch): void => {
        isDamaged = true
        printNote(
          `skipped unreadable offsets ${first} to ${last} of partition ${fetched.partition}: ${reason}`
        )
      }
      let nextOffset = 0
      for (const message of messagesIn(fetched, onDamage)) {
        const wanted = isWanted(message, fetched.partition)
        if (wanted === false || (wanted !== true && !await wanted)) continue
        const decoded = decoder && await (group ? decoder.decodeForGroup(message) : decoder.decode(message))
        if (decoder !== undefined && decoded === undefined) {
          stop.abort()
          break
        }
        printer.print(fetched.partition, message, decoded)
        nextOffset = message.offset + 1
        if (printer.isFull) await printer.flush()
        if (printer.remaining === 0) stop.abort()
        if (stop.signal.aborted) break
      }
      await printer.flush() // Show these messages before waiting for more.
      if (nextOffset > 0 && !isStdoutClosed()) await group?.commit(fetched.partition, nextOffset)
      if (isStdoutClosed()) stop.abort()
      if (stop.signal.aborted) break
    }
    if (isolation === 'read-committed' && !stop.signal.aborted) heldCount = await countHeld(cluster, name, positions)
  } catch (error) {
    if (!(error instanceof ClosedError)) throw error
  } finally {
    allowSignals()
  }
  logger?.info({ topic: name, messages: printer.count }, 'messages consumed')
  if (decoder?.failure !== undefined) throw decoder.failure
  if (isDamaged) throw new CliError('the output lacks the unreadable messages', exitCode.damaged)
  range.search.finish()
  if (heldCount > 0) {
    printNote(
      `note: an open transaction holds up further messages in ${plural(heldCount, 'partition')}; see ${
        commandLine(`transactions list ${shellWord(name, '--topic')}`, config)
      }`
    )
  } else if (printer.count === 0 && flags.follow !== true && process.stderr.isTTY) {
    printNote(
      `no messages in ${name} from that position on; see ${
        commandLine(`topic describe ${shellWord(name, '--topic')}`, config)
      }`
    )
  }
}

/** Counts the partitions in which reading stopped at an open transaction. */
async function countHeld (cluster: Cluster, name: string, positions: readonly ReadPosition[]): Promise<number> {
  const partitions = positions.map(({ partition }) => partition)
  try {
    // A partition is blocked if read-committed consumers must stop before its end. Ask for the end first, so that a
    // message that arrives between the two requests does not look blocked.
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
