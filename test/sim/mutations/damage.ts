/** Bugs in the repair of damaged segments. */
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { batchHeaderBytes, leaderEpochOf } from '../../../src/protocol/record/record-batch.ts'
import { IntactCopies, NoCopy } from '../../../src/replication/replica/repair/intact-copies.ts'
import { type Hole, SegmentRebuilds } from '../../../src/storage/log/repair/segment-rebuilds.ts'
import { type Mutation, override } from './mutation.ts'

export const damage: readonly Mutation[] = [
  {
    name: 'discard-last-copy',
    bug: 'if no other replica returns a damaged batch, a repair drops the rest of the segment, intact batches included',
    scenario: 'flips-while-away',
    seed: 1,
    inject: () =>
      override(
        SegmentRebuilds.prototype,
        'copy',
        truth =>
          function (this: SegmentRebuilds, segment, { keepsOwn, fill }, stop) {
            const fillOrDrop = async (hole: Hole) =>
              await fill(hole).catch(async (error: unknown) => {
                if (!(error instanceof NoCopy)) throw error
                const term = leaderEpochOf(await hole.readRemains(batchHeaderBytes), 0)
                const bytes = gapBatch({ offset: hole.offset, endOffset: hole.end, term, forgottenMax: -1 })
                return { bytes, end: hole.end }
              })
            return truth.call(this, segment, { keepsOwn, fill: fillOrDrop }, stop)
          }
      )
  },
  {
    name: 'adopt-one-segment',
    bug: 'a repair takes a segment whose tombstones are purged, but keeps their values in its earlier segments',
    scenario: 'flips-before-late-cleaner',
    seed: 1,
    inject: () =>
      override(IntactCopies.prototype, 'beginAdoption', truth =>
        function (this: IntactCopies, damaged) {
          return truth.call(this, damaged).slice(-1)
        })
  }
]
