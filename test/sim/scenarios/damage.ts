/** Bits flip in closed segments (`damage/flips.ts`), and in the last batch of a killed replica. */
import { compacted, late } from './compaction.ts'
import type { Scenario } from './scenario.ts'

export const damage = {
  'flips-while-away': {
    story: 'bits flip on both replicas of a partition, while one of them is away',
    shape: { replicas: 2, flips: 8, config: { logSegmentBytes: 1024 } },
    script: [{ waitMs: 3000 }, { fault: 'stop', on: 'follower', forMs: 4000 }, { waitMs: 1000 }]
  },
  'flips-in-last-batch': {
    story: "the term of a killed replica's last batch flips, and later another one's offset, while the others go on",
    shape: {},
    script: [
      { waitMs: 1000 },
      { fault: 'flipped-term', on: 'follower', forMs: 1500 },
      { waitMs: 4000 },
      { fault: 'flipped-offset', on: 'leader', forMs: 1500 },
      { waitMs: 2000 }
    ]
  },
  'flips-before-late-cleaner': {
    story: 'bits flip in a compacted topic, whose replicas purge while one of them has yet to compact',
    ...compacted({ pauseMs: 50 }, { flips: 20, faultsMs: 10_000 }),
    script: [late('follower', { waitMs: 10_000 })]
  }
} satisfies Record<string, Scenario>
