/**
 * Keeps parked keys of similar speed together, so that they share their reads. Left alone, each key would pass through
 * the log at its own speed, and read all of it for itself.
 *
 * The key that is furthest behind is the *rear* of a scan group. A key ahead of it joins unless it is much faster or
 * slower, or too far ahead. A key that has joined causes no read while it is more than 2 MiB ahead. A key that joins no
 * scan group is the rear of a new one.
 *
 * "Much faster" means as many times as keys have been parked at once, and at most 64. That also bounds how much a key
 * is slowed down, because a rear never waits. A key gets slots for about 2 MiB of the log, so that their batches stay
 * cached.
 *
 * A key leaves its scan group when its head fails or is postponed. A key that seems to have stopped is no rear.
 */
import { shareLimits } from '../limits.ts'
import type { ParkedKey, ParkedKeys } from './parked-keys.ts'

/** A key does not wait for one that is more than this many times faster, which will pass it anyway. */
const fasterMax = 4
/** Nor does it wait for one whose distance is more than this many times its own remaining range. */
const fartherMax = 16
/** A head that is unfinished for this many times its key's usual time makes the key count as slower. */
const lateFactor = 8
/** If such a head is also this old, its key may have stopped, and no other waits for it. */
const stoppedMs = 1000

/** The last key of a scan group. It waits for no other, so waits do not add up. */
interface Rear {
  readonly key: ParkedKey
  readonly msPerOffset: number
}

/** Sets {@link ParkedKey.isAhead} for the keys that are more than `span` offsets ahead of their scan group's rear. */
export function formScanGroups (parked: ParkedKeys, span: number, now: number): void {
  const moving = parked.values().filter(key => !key.isFailing).toArray().sort((a, b) => a.first - b.first)
  // Few keys save few reads, and so have little reason to wait. A limit that fell as keys finish would split
  // the scan groups again and again.
  const slowerMax = Math.min(parked.peakSize, shareLimits.scanGroupSlowdownMax)
  const rears: Rear[] = []
  for (const key of moving) {
    if (key.isAhead && key.slots === 0) key.headSince = now
    const { first, end, count, logRecordMs, headSince } = key
    const msPerOffset = Math.max(2 ** logRecordMs, (now - headSince) / lateFactor) * count / (end - first)
    const rear = rears.find(rear =>
      rear.msPerOffset <= slowerMax * msPerOffset && msPerOffset <= fasterMax * rear.msPerOffset &&
      rear.key.end > first && first - rear.key.first <= fartherMax * (end - first)
    )
    const hasStopped = now - headSince > Math.max(stoppedMs, lateFactor * 2 ** logRecordMs)
    if (rear === undefined && !hasStopped) rears.push({ key, msPerOffset })
    key.isAhead = rear !== undefined && first - rear.key.first > span
  }
}
