/**
 * What a partition remembers of its idempotent producers while its log grows, is cut, and is taken over from a
 * snapshot: the next batch of each is taken, and one that was cut off is no duplicate.
 */
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { Draws } from './draws.ts'

interface Entry {
  readonly producerId: number
  readonly baseSequence: number
  readonly base: number
  /** Exclusive. */
  readonly end: number
}

const steps = 80
const producers = [1, 2, 3]

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runProducersModel (seed: number): Promise<string | undefined> {
  const draws = new Draws(seed)
  const deeds: string[] = []
  let state = new PartitionState()
  let log: Entry[] = []
  let cutOff: readonly Entry[] = []
  const nextOf = (producerId: number): number => {
    const last = log.findLast(entry => entry.producerId === producerId)
    return last === undefined ? 0 : last.baseSequence + last.end - last.base
  }
  for (let i = 0; i < steps; i++) {
    const kind = draws.below(10)
    if (kind < 7) {
      const producerId = draws.pick(producers)
      const count = 1 + draws.below(3)
      const base = log.at(-1)?.end ?? 0
      const baseSequence = nextOf(producerId)
      const batch = buildBatch({
        records: Array.from({ length: count }, () => ({ value: 'x' })),
        timestamp: 1,
        producerId,
        producerEpoch: 0,
        baseSequence
      })
      stamp(batch, 0, base, 1)
      state.apply(batch)
      log.push({ producerId, baseSequence, base, end: base + count })
      deeds.push(`${producerId} writes ${baseSequence} at ${base}`)
    } else if (kind < 9 && log.length > 0) {
      const { base } = draws.pick(log.slice(-8))
      cutOff = log.filter(entry => entry.base >= base)
      log = log.filter(entry => entry.base < base)
      state.truncate(base as Offset)
      deeds.push(`cut ${base}`)
    } else {
      const bytes = state.snapshot()
      state = new PartitionState()
      state.restore(bytes)
      deeds.push('snapshot')
    }
    const wrong = (what: string): string => `${what}\n    after ${deeds.slice(-12).join('; ')}`
    for (const producerId of producers) {
      const { kind } = state.producers.check(producerId, 0, nextOf(producerId), 0)
      if (kind !== 'next') {
        return wrong(`sequence ${nextOf(producerId)} of producer ${producerId} is due, and counts as ${kind}`)
      }
    }
    for (const { producerId, baseSequence, base, end } of cutOff) {
      const isThere = log.some(entry =>
        entry.producerId === producerId && entry.baseSequence === baseSequence && entry.end - entry.base === end - base
      )
      const { kind } = state.producers.check(producerId, 0, baseSequence, end - base - 1)
      if (kind === 'duplicate' && !isThere) {
        return wrong(`sequence ${baseSequence} of producer ${producerId} was cut off, and counts as a duplicate`)
      }
    }
  }
  return undefined
}
