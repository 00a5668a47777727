/**
 * Compares an encoded key with a topic's newest keys. Compaction and consumers compare bytes within one partition, so a
 * key that merely has the same value neither replaces nor deletes a message.
 */
import { systemClock } from '../../base/clock.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'
import { unreadableAmong } from '../../client/admin/group-admin.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import { beforeDeadline } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { messagesIn, readBatches } from '../../client/reader/topic-reader.ts'
import { isWindowAt } from './windows.ts'
import { type Content, type Frame, frameOf, type IdPlace } from './wire.ts'

const limits = { messages: 1000, bytes: 2 ** 20, unpackedBytes: 32 * 2 ** 20, ms: 5000 }

export const notCompared = 'the key could not be compared with the stored keys in time'

export interface NewKey extends Content {
  readonly topic: string
  readonly partition: number | undefined
}

/**
 * Returns a warning if the same key is stored in another form, or else if all keys are. It returns none if the topic
 * cannot be read.
 * @param option  the name of the flag or field that chooses the {@link IdPlace}
 */
export async function keyWarning (cluster: Cluster, sending: NewKey, option: string): Promise<string | undefined> {
  const late = new RingMQError('TIMEOUT', notCompared)
  try {
    const difference = await beforeDeadline(
      compare(cluster, sending, option),
      systemClock.monotonicMs() + limits.ms,
      late
    )
    const effect = sending.value === null ? 'this tombstone may delete nothing' : 'this may count as another key'
    return difference && `${effect}, because ${difference}`
  } catch (error) {
    if (error instanceof RingMQError) return error === late ? notCompared : undefined
    throw error
  }
}

async function compare (cluster: Cluster, sending: NewKey, option: string): Promise<string | undefined> {
  const own = frameOf(sending, 'key')
  // A denied read would appear in the audit log.
  if (own === undefined || (await unreadableAmong(await cluster.any(), [sending.topic])).size > 0) return undefined
  const { offsets } = await cluster.topicWithOffsets(sending.topic, ({ partitions }) => [...partitions.keys()])
  const span = Math.ceil(limits.messages / offsets.size)
  const positions = Array.from(offsets, ([partition, { start, end }]) => ({
    partition,
    offset: Math.max(start, end - span),
    end
  }))
  const [body, target] = [bodyOf(own), sending.partition ?? keyPartition(sending.key!, offsets.size)]
  let [bytes, isUsual] = [0, false]
  const countBytes = (records: Uint8Array): boolean => (bytes += records.length) > 0
  let ofOthers: string | undefined
  for await (const fetched of readBatches(cluster, sending.topic, positions, timeoutSignal(limits.ms), {
    bytesMax: limits.bytes
  })) {
    for (const message of messagesIn(fetched, () => {}, countBytes)) {
      if (bytes > limits.unpackedBytes) break
      const frame = message.value === null ? undefined : frameOf(message, 'key')
      if (frame === undefined || frame.foreign !== undefined) continue
      const [stored, difference] = [bodyOf(frame), differenceOf(frame, own, option)]
      isUsual ||= difference === undefined
      if (frame.isDoubtful !== true) ofOthers ??= difference
      if (!body.equals(stored.subarray(0, body.length))) continue
      if (isWindowAt(stored, body.length)) return 'the stored key ends with a window'
      if (stored.length > body.length) continue
      if (difference !== undefined) return difference
      if (fetched.partition !== target) {
        return `it goes to partition ${target}, and the stored key is in ${fetched.partition}`
      }
    }
    if (bytes > limits.unpackedBytes) break
  }
  return isUsual ? undefined : ofOthers
}

const bodyOf = ({ rest, payload }: Frame): Buffer => Buffer.concat(payload === undefined ? [rest] : [rest, payload])

const placeOf = ({ payload }: Frame): IdPlace => payload === undefined ? 'prefix' : 'header'

function differenceOf (stored: Frame, own: Frame, option: string): string | undefined {
  const place = placeOf(stored)
  if (place !== placeOf(own)) return `stored keys have their schema's id in a ${place}; set ${option} to ${place}`
  return place === 'header' || stored.id === own.id ? undefined : `stored keys name schema ${stored.id}, not ${own.id}`
}
