/** Compacted topics: replicas that are away, compact late, or copy a log while its leaders change. */
import type { CompactionShape } from '../compaction-shape.ts'
import type { Shape } from '../swarm.ts'
import { alone, quiet } from './clients.ts'
import { type Role, type Scenario, type Step, times } from './scenario.ts'

export function compacted (
  changes: Partial<CompactionShape> = {},
  more: Partial<Shape> = {}
): Omit<Scenario, 'story' | 'script'> {
  const compaction = {
    hotKeys: 3,
    producers: [true],
    transactionalIds: 0,
    pauseMs: 150,
    visitPauseMs: Infinity,
    readPauseMs: 500,
    deleteRetentionMs: 0,
    dirtyRatioMin: 0,
    lagMsMin: 0,
    lagMsMax: 500,
    retentionBytes: undefined,
    mapKeysMax: Infinity,
    lateShare: 0,
    stalledShare: 0,
    losesLog: false,
    ...changes
  }
  const shape = { ...quiet, valueBytesMax: 10, config: { logSegmentBytes: 1024 }, ...more, compaction }
  return { subject: 'compacted', shape }
}

export const late = (on: Role, ...meanwhile: Step[]): Step => ({ fault: 'late-cleaner', on, meanwhile })

/**
 * The replica loses its log and copies a share of the purged part. The rest waits for a new generation or the last
 * step.
 */
const stalledCopy = (on: Role, share: number, ...meanwhile: Step[]): Step => ({
  fault: 'stalled-copy',
  on,
  strength: 1 - share,
  meanwhile: [{ fault: 'lost-folder', on }, { awaitNext: 'copy-stalled', on }, ...meanwhile]
})

export const compaction = {
  'compaction-after-write-errors': {
    story: 'the disk of a compacted topic under `os` fails for a second',
    ...compacted({}, { ...alone, flush: 'os' }),
    script: [{ waitMs: 1000 }, { fault: 'write-errors', on: 'first', strength: 0, forMs: 1000 }, { waitMs: 2000 }]
  },
  'compacted-transactions': {
    story: 'transactions commit, abort and time out on a compacted topic, whose markers are purged at once',
    ...compacted({ transactionalIds: 3, pauseMs: 300 }, alone),
    script: [{ waitMs: 15_000 }]
  },
  'slow-table-reader': {
    story: 'a consumer reads a `compact,delete` topic through several rounds, but within its retention of tombstones',
    ...compacted({ deleteRetentionMs: 60_000, readPauseMs: 300, retentionBytes: 1 << 20 }, alone),
    script: [{ waitMs: 15_000 }]
  },
  'away-while-compacted': {
    story: 'a follower is away while keys are deleted, and its log then ends inside a gap',
    ...compacted({ hotKeys: 1, producers: [false] }, { recordsMax: 1 }),
    script: times(3, { waitMs: 1000 }, { fault: 'isolated', on: 'third', forMs: 5000 })
  },
  'join-after-visitors': {
    story: 'a new replica copies a log from which compaction has removed the batches of idle and forgotten producers',
    ...compacted({ hotKeys: 1, visitPauseMs: 300 }, { brokers: 4, recordsMax: 1 }),
    script: [
      {
        fault: 'late-cleaner',
        on: 'first',
        forMs: 4000,
        meanwhile: [{ waitMs: 4000 }, { fault: 'stop', on: 'first' }]
      },
      { handTo: 'first' },
      { waitMs: 4000 },
      { moveTo: ['first', 'second', 'spare'] },
      { handTo: 'spare' }
    ]
  },
  'copy-from-late-leader': {
    story: 'a replica copies from a leader that has not compacted, and then from one that has purged',
    ...compacted(),
    script: [late(
      'second',
      { waitMs: 8000 },
      { handTo: 'second' },
      stalledCopy('third', 0.4, { handTo: 'first' }, { waitMs: 1000 })
    )]
  },
  'copy-from-two-late-leaders': {
    story: 'a replica copies from two leaders in turn. Both are behind, but the second has purged some tombstones',
    ...compacted(),
    script: [late(
      'second',
      { waitMs: 8000 },
      late(
        'third',
        { waitMs: 5000 },
        { handTo: 'second' },
        stalledCopy('first', 0.2, { handTo: 'third' }, { waitMs: 1000 }),
        { waitMs: 2000 }
      )
    )]
  },
  'copy-across-elections': {
    story: 'the leader changes several times while a replica copies a log that all others have compacted',
    // Enough values survive for the purged part to take several messages.
    ...compacted({ hotKeys: 1000 }),
    script: [
      { waitMs: 7000 },
      stalledCopy(
        'third',
        0,
        ...times(2, { waitMs: 1500 }, { handTo: 'second' }, { waitMs: 500 }, { handTo: 'first' })
      )
    ]
  },
  'leader-catches-up': {
    story: 'a leader that is far behind compacts in small rounds, while a copy of its old values is stalled',
    ...compacted({ mapKeysMax: 6 }),
    script: [
      late('second', { waitMs: 15_000 }, { handTo: 'second' }),
      {
        fault: 'stalled-copy',
        on: 'third',
        strength: 0.8,
        meanwhile: [
          late('second', { fault: 'lost-folder', on: 'third' }, { awaitNext: 'copy-stalled', on: 'third' }),
          ...times(8, { awaitNext: 'round-done', on: 'second' }, late('second', { waitMs: 600 }))
        ]
      },
      late('second', { waitMs: 2000 })
    ]
  }
} as const satisfies Record<string, Scenario>
