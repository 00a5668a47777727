/** The offsets that clients see of mostly idle partitions. */
import { sparseBase, type SparseShape } from '../offsets-shape.ts'
import type { Shape } from '../swarm.ts'
import { alone } from './clients.ts'
import { type Scenario, times } from './scenario.ts'

function sparse (changes: Partial<SparseShape>, more: Partial<Shape> = {}): Omit<Scenario, 'story' | 'script'> {
  const shape: SparseShape = {
    partitions: 1,
    replicas: more.brokers ?? 3,
    pauseMs: 200,
    writesMs: 1500,
    transactionalIds: 0,
    delayedShare: 0,
    deletePauseMs: Infinity,
    movePauseMs: Infinity,
    policy: 'delete',
    retentionMs: -1,
    keptRuns: 0,
    ...changes
  }
  return { subject: 'sparse', shape: { ...sparseBase, ...more, sparse: shape } }
}

/** Unlike a transfer, this leaves a hidden batch in the log. */
const failover = { fault: 'kill', on: 'leader', forMs: 500 } as const

export const offsets = {
  'idle-elections': {
    story: 'the leader of an idle partition changes three times while consumers wait',
    ...sparse({ writesMs: 1000 }),
    script: [failover, { handTo: 'first' }, failover, { waitMs: 1500 }]
  },
  'hidden-runs': {
    story: 'a broker restarts with a log whose few messages lie between long runs of delayed ones',
    ...sparse(
      { delayedShare: 0.9, partitions: 2, pauseMs: 100, writesMs: 4000 },
      { ...alone, recordsMax: 1, valueBytesMax: 400 }
    ),
    script: times(6, { fault: 'kill', on: 'first' }, { waitMs: 500 })
  },
  'emptied-log': {
    story: 'retention empties a log that ends with hidden batches, which is then moved',
    ...sparse({ replicas: 2, retentionMs: 1000, writesMs: 1000 }),
    script: [
      { fault: 'kill', on: 'first' },
      { waitMs: 5000 },
      { moveTo: ['spare'] },
      { waitMs: 500 }
    ]
  },
  'killed-after-retention': {
    story: 'a broker is killed each time that retention has removed a segment, which often ends with hidden batches',
    ...sparse(
      { delayedShare: 0.9, retentionMs: 300, writesMs: 60_000 },
      { ...alone, recordsMax: 1, valueBytesMax: 400 }
    ),
    script: times(4, { awaitNext: 'start-moved', on: 'first' }, { fault: 'kill', on: 'first' })
  },
  'replaced-hidden-run': {
    story: 'a leader that is cut off appends hidden batches, whose offsets its successor gives to messages',
    ...sparse({ delayedShare: 0.6, pauseMs: 100, writesMs: 3000, keptRuns: 64 }, { recordsMax: 6 }),
    script: [{ fault: 'isolated', on: 'first', forMs: 2000 }, { handTo: 'first' }, { waitMs: 4000 }]
  },
  'overlapping-aborts': {
    story: 'consumers of both isolation levels follow transactions that overlap and abort',
    ...sparse({ transactionalIds: 3, pauseMs: 300, writesMs: 3000, keptRuns: 64 }, alone),
    script: [{ waitMs: 2500 }]
  },
  'compacted-to-the-end': {
    story: 'a broker restarts after it has compacted and purged an idle log',
    ...sparse({ policy: 'compact', partitions: 4, pauseMs: 80, writesMs: 1000 }, { ...alone, recordsMax: 1 }),
    script: [{ waitMs: 6000 }, { fault: 'stop', on: 'first' }, { waitMs: 500 }]
  }
} as const satisfies Record<string, Scenario>
