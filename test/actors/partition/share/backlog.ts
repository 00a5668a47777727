/** Works off a backlog of unequally busy keys in virtual time, and counts the bytes that the leader reads. */
import assert from 'node:assert/strict'
import { partitionPoint } from '../../../../src/base/collections/partition-point.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { unpooledLease } from '../../../../src/storage/log/reading/read-buffers.ts'
import { nextOffsetOf } from '../../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { Leader, offsetsOf, range } from './kit.ts'

/** Records and limits have an eighth of their real size, which is about 1 KiB for a record. */
export const scaledLimits = {
  scanBytes: 32 << 10,
  rereadBytes: 4 << 10,
  cacheBytesMax: 4 << 20,
  scanGroupBytes: 256 << 10,
  passedBytesPerSecond: 16 << 20
}
const value = 'x'.repeat(110)
const tickMs = 5

export interface Backlog {
  readonly count: number
  /** Maps a uniform number from 0 to 1 to a key. */
  readonly keyOf: (uniform: number) => number
  readonly handlers: number
  readonly batchRecords?: number
  readonly fails?: (key: number, now: number) => boolean
  readonly handlerMs?: (key: number) => number
  /** The run ends when these keys are done. */
  readonly isAwaited?: (key: number) => boolean
}

export function workOff (backlog: Backlog): { timesRead: number, ms: number, parkedKeysMax: number } {
  const { count, keyOf, handlers, batchRecords = 16, fails, handlerMs, isAwaited = () => true } = backlog
  const random = seededRandom(1)
  const keys = range(0, count).map(() => Math.floor(keyOf(random.next())))
  const leader = new Leader('key', { deliveryLimit: 0, backoffMs: 200, lockMs: 600_000 })
  // Checking a full window after each event would take most of the time.
  leader.groups.checkInvariants = () => {}
  for (let at = 0; at < count; at += batchRecords) {
    leader.append(buildBatch({ records: keys.slice(at, at + batchRecords).map(key => ({ key: String(key), value })) }))
  }
  const { batches } = leader
  let readBytes = 0
  const read: typeof leader.io.read = ({ offset }, bytesMax, done) => {
    const first = partitionPoint(batches.length, at => nextOffsetOf(batches[at]!, 0) <= offset)
    const bytes = Buffer.concat(batches.slice(first, first + Math.max(1, Math.floor(bytesMax / batches[0]!.length))))
    readBytes += bytes.length
    done(undefined, unpooledLease(bytes), 0)
  }
  Object.assign(leader.io, { read })

  const lastDone = new Map<number, number>()
  let running: Array<{ offset: number, endsAt: number }> = []
  let parkedKeysMax = 0
  for (let left = keys.filter(isAwaited).length, tick = 0; left > 0; tick++, leader.pass(tickMs)) {
    const { now } = leader
    assert(now < 1_000_000, 'the backlog ends')
    const ended = running.filter(({ endsAt }) => endsAt <= now).map(({ offset }) => offset).sort((a, b) => a - b)
    running = running.filter(({ endsAt }) => endsAt > now)
    const { release, accept } = Object.groupBy(ended, offset => fails?.(keys[offset]!, now) ? 'release' : 'accept')
    if (release !== undefined) leader.acknowledge('worker', 'release', release)
    if (accept !== undefined) leader.acknowledge('worker', 'accept', accept)
    for (const offset of accept ?? []) {
      assert(offset > (lastDone.get(keys[offset]!) ?? -1), 'a key keeps its order')
      lastDone.set(keys[offset]!, offset)
      if (isAwaited(keys[offset]!)) left--
    }
    if (running.length < handlers) {
      const reply = leader.acquire('worker', handlers - running.length)
      while (reply.ranges === undefined) leader.pass(1)
      for (const offset of offsetsOf(reply)) {
        running.push({ offset, endsAt: now + (handlerMs?.(keys[offset]!) ?? 2 * tickMs * random.next()) })
      }
    }
    if (tick % 100 === 0) parkedKeysMax = Math.max(parkedKeysMax, leader.describe().parkedKeyCount)
  }
  return { timesRead: readBytes / batches.reduce((sum, { length }) => sum + length, 0), ms: leader.now, parkedKeysMax }
}
