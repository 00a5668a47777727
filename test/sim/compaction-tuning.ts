/** Makes compaction run many rounds within a seed, and carries out the faults that hold it up. */
import { filingLimits } from '../../src/actors/partition/transactions/aborted-filing.ts'
import { retentionTiming } from '../../src/actors/partition/maintenance.ts'
import { KeyMap } from '../../src/storage/log/compaction/key-map.ts'
import { cleanerSpace } from '../../src/storage/log/compaction/log-compaction.ts'
import { Log } from '../../src/storage/log/log.ts'
import type { Cleaner } from '../../src/storage/log/compaction/round.ts'
import { Replica } from '../../src/replication/replica/replica.ts'
import type { CompactionShape } from './compaction-shape.ts'
import { override } from './mutations/mutation.ts'
import type { SimBroker } from './sim-broker.ts'
import { adjust, undoAll } from './undo.ts'
import type { World } from './world.ts'

export const compactionCheckMs = 400
const pollMs = 100
/** Even the copy of a small log takes several messages, so that it can be interrupted. */
export const copyMessageBytes = 256

/** @returns a function that restores the product */
export function tuneCompaction (
  world: World,
  brokers: readonly SimBroker[],
  shape: Pick<CompactionShape, 'mapKeysMax'> | undefined
): () => void {
  if (shape === undefined) return () => {}
  return undoAll(
    adjust(retentionTiming, { checkMs: compactionCheckMs }),
    adjust(filingLimits, { rangesMax: 3 }),
    adjust(cleanerSpace, { freeBytesMin: 2048 }),
    limitKeys(world, shape.mapKeysMax),
    delayCleaners(world, brokers),
    stallCopies(world, brokers)
  )
}

/** The limit ends with the clients' work, because a replica that is far behind would need hundreds of rounds. */
function limitKeys (world: World, keysMax: number): () => void {
  return override(KeyMap.prototype, 'put', put =>
    function (this: KeyMap, view, at, length, offset) {
      const fits = this.size < keysMax || this.get(view, at, length) >= 0 || world.noted('clients-left', 0) > 0
      return fits && put.call(this, view, at, length, offset)
    })
}

/** A round waits for a late cleaner as it would for the rounds of other partitions. */
function delayCleaners (world: World, brokers: readonly SimBroker[]): () => void {
  return override(Log, 'open', open => (options, replay) => {
    const { number, incarnation, compactionFaults } = brokers.find(({ disk }) => disk === options.disk)!
    const cleaner: Cleaner = async stop => {
      while (compactionFaults.lateCleaners > 0 && stop[0] !== 1) {
        world.note('round-waits', number, () => options.directory)
        await new Promise<void>(resolve => world.plan(pollMs, 'cleaner', incarnation, resolve))
      }
      return await options.cleaner!(stop)
    }
    return open.call(Log, { ...options, cleaner }, replay)
  })
}

/** The network loses the next batches for a replica whose copy has come far enough, unless their generation is new. */
function stallCopies (world: World, brokers: readonly SimBroker[]): () => void {
  return override(Replica.prototype, 'receive', receive =>
    function (this: Replica, event, out) {
      const generation = event.kind === 'raft-in' && event.message.kind === 'append-entries' && event.message.edition
      if (generation && generation.id === this.log.compaction.cleaned.edition) {
        const { number, compactionFaults } = brokers[world.incarnation!.broker - 1]!
        const { firstOffset, logEndOffset } = this.log
        if (logEndOffset > firstOffset && logEndOffset >= compactionFaults.copyShareMax * generation.purgeTo) {
          world.note('copy-stalled', number, () => `at ${logEndOffset}`)
          return 'none'
        }
      }
      return receive.call(this, event, out)
    })
}
