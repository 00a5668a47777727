/**
 * The rules by which a calm broker gathers its partitions on its first threads, and spreads them again. Each further
 * thread repeats a request's turns and syncs, so a light load costs the least CPU on one.
 */
import type { Backoff, ThreadFigures } from '../../runtime/threads/load-board.ts'
import { calmLoadMax } from '../../runtime/threads/thread-load.ts'

/** Packing takes a thread no higher than this, which is well below the load at which it would spread again. */
const packedLoadMax = 0.6
/** Packing is not urgent, so only this many partitions move before the next look at the loads. */
const packedAtOnceMax = 8
/** Partitions of this size are spread if their thread is more than full. */
export const largeSizeMin = 2
/** A move must narrow the gap between two threads by this share of the partition's weight. */
const gainShareMin = 0.25

const firstCalmMs = 15_000
const calmMsMax = 960_000
/** Packing that lasts less than this was not worth its moves, and makes the next one wait four times as long. */
const packedMsMin = 300_000
const calmHalfLifeMs = 600_000

/** Returns for how long the load must have been light before partitions are packed. */
export const calmMsOf = ({ calmMs, raisedAt }: Backoff, now: number): number =>
  Math.max(firstCalmMs, calmMs * 0.5 ** ((now - raisedAt) / calmHalfLifeMs))

/** Returns the backoff after a thread has had to give partitions away. */
export function backoffAfterSpreading (backoff: Backoff, now: number): Backoff {
  if (now - backoff.packedAt >= packedMsMin) return backoff
  return { calmMs: Math.min(calmMsMax, 4 * calmMsOf(backoff, now)), raisedAt: now, packedAt: -Infinity }
}

/** Returns how many threads would hold all partitions, and be at most half busy. */
export function threadsNeeded (threads: readonly ThreadFigures[], sizeMax: number): number {
  let [loads, sizes] = [0, 0]
  for (const { load, size } of threads) {
    loads += load / calmLoadMax
    sizes += Math.min(1, size / sizeMax)
  }
  return Math.ceil(Math.max(1, loads, sizes))
}

/**
 * Returns the next few moves that empty a thread. Each partition goes to the least busy target that has room for it.
 * @param own  the thread's figures, from which the load of each partition is estimated
 */
export function planPacking<Partition extends { readonly work: number, readonly size: number }> (
  own: ThreadFigures,
  partitions: readonly Partition[],
  targets: ReadonlyMap<number, ThreadFigures>,
  sizeMax: number
): Map<Partition, number> {
  const plan = new Map<Partition, number>()
  const expected = Array.from(targets, ([thread, { load, size }]) => ({ thread, load, size }))
  for (const partition of partitions) {
    const cost = own.load * partition.work / (own.work || 1)
    const target = expected.sort((a, b) => a.load - b.load).find(({ size }) => size + partition.size <= sizeMax)
    if (target === undefined || target.load + cost > packedLoadMax) continue
    target.load += cost
    target.size += partition.size
    if (plan.set(partition, target.thread).size === packedAtOnceMax) break
  }
  return plan
}

/**
 * Returns the moves after which a thread and its targets have about the same work, or the same size. It does not go by
 * load, because a saturated thread does not show how much more it is asked for, nor how much its connections cost.
 */
export function planSpreading<Measure extends 'work' | 'size', Partition extends Record<Measure, number>> (
  measure: Measure,
  own: ThreadFigures,
  partitions: readonly Partition[],
  targets: ReadonlyMap<number, ThreadFigures>
): Map<Partition, number> {
  const plan = new Map<Partition, number>()
  if (targets.size === 0) return plan
  const expected = Array.from(targets, ([thread, figures]) => ({ thread, weight: figures[measure] as number }))
  let left: number = own[measure]
  for (const partition of partitions.toSorted((a, b) => b[measure] - a[measure])) {
    const weight = partition[measure]
    const target = expected.reduce((least, other) => other.weight < least.weight ? other : least)
    if (weight === 0 || target.weight + weight * (1 + gainShareMin) > left) continue
    target.weight += weight
    left -= weight
    plan.set(partition, target.thread)
  }
  return plan
}
