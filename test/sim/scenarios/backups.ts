/** Backups that stand still at the worst moment, and restores that are interrupted or started wrongly. */
import type { RunPlan } from '../backups/backup-run.ts'
import type { BackupsShape } from '../backups/backup-shape.ts'
import type { GroupView } from '../group-view.ts'
import { isJoined } from '../pending-view.ts'
import type { Shape } from '../swarm.ts'
import { alone } from './clients.ts'
import { compaction } from './compaction.ts'
import type { Scenario } from './scenario.ts'

const run: RunPlan = { afterMs: 1500, keep: 1 }
const endsInsideStep = ({ committed }: GroupView): boolean => committed.slice(-1).some(isJoined)

/** One broker with a relay, backed up once and restored into one broker, unless `changes` and `more` differ. */
function backedUp (changes: Partial<BackupsShape>, more: Partial<Shape> = alone): Omit<Scenario, 'story'> {
  const backups: BackupsShape = {
    rounds: [[run]],
    store: { latencyMs: 1, faultShare: 0 },
    chunkBytes: 2048,
    holdMs: 60_000,
    pipelines: ['relay'],
    pauseMs: 50,
    founders: 1,
    crashes: 0,
    mixesUp: false,
    ...changes
  }
  return { subject: 'metadata', shape: { producers: [], consumers: 0, isBrief: true, ...more, backups }, script: [] }
}

export const backups = {
  'slow-cut': {
    story: 'transactions, offsets and jobs advance between the steps of a cut, and the producers survive the restore',
    ...backedUp({
      pipelines: ['transfers-1', 'transfers-1', 'transfers-1', 'transfers-2', 'relay', 'worker'],
      pauseMs: 80,
      rounds: [[{ afterMs: 0, lagMs: 100 }]]
    })
  },
  'restored-parked-key': {
    story: 'a share group is backed up and restored while most records of one key are parked',
    ...backedUp({ pipelines: ['slow-key'], pauseMs: 150 })
  },
  'cut-at-deposed-leader': {
    story: 'a leader takes a hold, and is then replaced without noticing it',
    ...backedUp(
      // The next leader delivers the reminders, even if no client finds it.
      { pipelines: ['reminders'], rounds: [[{ ...run, stall: { before: 'mark', ms: 2000 } }]] },
      { config: { raftCheckQuorum: false } }
    ),
    subject: 'output',
    script: [{ awaitNote: 'backup-stalls', on: 'leader' }, { fault: 'isolated', on: 'leader', forMs: 2200 }]
  },
  'cut-inside-delivery': {
    story: 'a cut falls between the entry and the batch of a delivery, in a partition with open transactions',
    ...backedUp(
      {
        pipelines: ['transfers-1', 'transfers-2', 'reminders'],
        rounds: [[{ afterMs: 1000, stall: { before: 'mark data', ms: 1400, until: endsInsideStep } }]]
      },
      { clientLatencyMs: 0.1 }
    )
  },
  'backup-after-lost-writes': {
    story: 'a single broker loses messages that a backup has copied, and writes others at their offsets',
    ...backedUp(
      { rounds: [[{ afterMs: 800 }], [{ ...run, afterMs: 5000 }]], losesWrites: true },
      { ...alone, flush: 'os', config: { logSegmentBytes: 1 << 20 } }
    )
  },
  'relocation-after-cut': {
    story: 'the job queue relocates its jobs between a cut and the copy of the remainder',
    ...backedUp({ pipelines: ['worker'], rounds: [[{ ...run, stall: { before: 'confirm', ms: 3200 } }]] })
  },
  'purge-between-backups': {
    story: 'keys that a backup has copied are deleted, and their tombstones are purged before the next backup',
    ...backedUp(
      { pipelines: [], chunkBytes: 1 << 20, rounds: [[{ afterMs: 1000 }], [{ ...run, afterMs: 6000 }]] },
      {
        ...alone,
        valueBytesMax: 10,
        compaction: { ...compaction['away-while-compacted'].shape!.compaction!, hotKeys: 1000, pauseMs: 80 }
      }
    )
  },
  'pruning-beside-backup': {
    story: 'a full backup prunes the one that another run extends, just before that run writes its manifest',
    ...backedUp({
      rounds: [
        [{ afterMs: 600 }],
        [{ afterMs: 0, stall: { before: 'manifest', ms: 800 } }, { ...run, afterMs: 200, full: true }]
      ]
    })
  },
  'mixed-up-founders': {
    story: 'one of three founders names another backup at first',
    ...backedUp({ rounds: [[{ afterMs: 600 }], [{ afterMs: 300 }]], founders: 3, mixesUp: true })
  },
  'salvaged-minority': {
    story: 'three brokers fail one after the other, and a new cluster is founded from the folder of one',
    ...backedUp({ pipelines: ['transfers-1', 'worker', 'reminders'], pauseMs: 150, survivors: 'minority' }, {})
  },
  'interrupted-restore': {
    story: 'a founder is killed or loses its power while it writes its logs',
    ...backedUp({ pipelines: ['relay', 'worker'], pauseMs: 20, crashes: 2 })
  }
} as const satisfies Record<string, Scenario>
