/** Bugs in the cut, the copy, the pruning and the restore of backups. */
import { TransactionCuts } from '../../../src/actors/common/backup/coordinator-cuts.ts'
import { PartitionCuts } from '../../../src/actors/common/backup/partition-cuts.ts'
import { TransactionCoordinator } from '../../../src/actors/coordinator/transactions/transaction-coordinator.ts'
import type { Term } from '../../../src/base/ids.ts'
import { writeManifest } from '../../../src/backup/catalog.ts'
import { CutAttempt } from '../../../src/backup/cluster/cut-attempt.ts'
import { RunningCluster } from '../../../src/backup/cluster/running-cluster.ts'
import { Copier } from '../../../src/backup/copy/copier.ts'
import { Draft } from '../../../src/backup/copy/draft.ts'
import { Pruning } from '../../../src/backup/copy/prune.ts'
import type { CreatedBackup } from '../../../src/backup/create.ts'
import type { Cut } from '../../../src/backup/source.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { LogWriter } from '../../../src/backup/restore/log-writer.ts'
import { RestoredTransactions } from '../../../src/backup/restore/restored-transactions.ts'
import { RestoringStart } from '../../../src/backup/restore/restoring-start.ts'
import { ListedBrokers } from '../../../src/net/discovery/listed-brokers.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter } from './mutation.ts'

/** @param onCheck  is told whether the coordinator should be paused */
const skipPause = (onCheck?: (isPaused: boolean) => void): () => void =>
  undoAll(
    override(TransactionCuts.prototype, 'isUnchanged', () => () => true),
    override(TransactionCuts.prototype, 'isPaused', truth =>
      function (this: TransactionCuts) {
        onCheck?.(truth.call(this))
        return false
      })
  )

/**
 * Loses the commits and aborts that arrive during a pause, and lets everything else through. The restore would conceal
 * this, because it aborts a transaction that the coordinator does not know. So the bug also leaves the markers to the
 * restored coordinator, which is harmless with a full pause.
 */
function pauseOnlyEnds (): () => void {
  let isPaused = false
  return undoAll(
    skipPause(truth => {
      isPaused = truth
    }),
    override(
      TransactionCoordinator.prototype,
      'receive',
      truth =>
        function (this: TransactionCoordinator, message, out, now) {
          if (!isPaused || message.kind !== 'end-transaction') truth.call(this, message, out, now)
        }
    ),
    override(RestoredTransactions.prototype, 'markersFor', () => () => [])
  )
}

const markLast = (last: string): () => void =>
  override(CutAttempt.prototype, 'markOrder', truth =>
    function (this: CutAttempt) {
      return [...truth.call(this).filter(kind => kind !== last), last]
    })

function uploadAfterManifest (): () => void {
  const uploads: Array<Parameters<Store['put']>> = []
  let store: Store
  let stopDeferring: () => void
  return undoAll(
    override(Draft, 'open', truth => async options => {
      const draft = await truth(options)
      store = options.store
      stopDeferring = override(store, 'put', () => async (name, parts) => {
        uploads.push([name, [...parts]])
      })
      return draft
    }),
    override(
      RunningCluster.prototype,
      'withCut',
      truth =>
        async function<Result> (
          this: RunningCluster,
          excluded: readonly string[],
          copy: (cut: Cut) => Promise<Result>
        ) {
          const backup = await truth.call(this, excluded, copy)
          stopDeferring()
          await writeManifest(store, (backup as CreatedBackup).manifest)
          for (const upload of uploads.splice(0)) await store.put(...upload)
          return backup as Result
        }
    )
  )
}

function keepLeftovers (): () => void {
  const interrupted = new Set<string>()
  return undoAll(
    override(DataDirectory.prototype, 'isRestoring', truth =>
      async function (this: DataDirectory) {
        const isRestoring = await truth.call(this)
        if (isRestoring) interrupted.add(this.identity.directoryId)
        return isRestoring
      }),
    override(RestoringStart.prototype, 'fill', truth =>
      async function (this: RestoringStart, membership) {
        const own = membership.metadataInitialVoters.find(({ member }) => member === membership.member)!
        if (!interrupted.has(own.directoryId)) await truth.call(this, membership)
      })
  )
}

export const backups: readonly Mutation[] = [
  {
    name: 'cut-unconfirmed',
    bug: 'a cut takes the end of a partition from a leader that has been replaced',
    scenario: 'cut-at-deposed-leader',
    inject: () => override(CutAttempt.prototype, 'confirm', () => async () => {})
  },
  {
    name: 'extend-rewritten-copy',
    bug: 'a backup extends a copy without comparing the term of its last batch',
    scenario: 'backup-after-lost-writes',
    inject: () =>
      undoAll(
        override(Copier.prototype, 'isRewritten', () => () => false),
        override(Copier.prototype, 'isOfThisHistory', () => () => true)
      )
  },
  { name: 'cut-without-pause', bug: 'transactions go on during a cut', scenario: 'slow-cut', inject: skipPause },
  {
    name: 'begin-during-pause',
    bug: 'transactions begin during a cut, and a restored partition gives them the outcome of their predecessors',
    scenario: 'slow-cut',
    inject: pauseOnlyEnds
  },
  {
    name: 'restore-identities',
    bug: 'the producers of the original cluster keep their transactional ids in the restored one',
    scenario: 'slow-cut',
    inject: () => override(RestoredTransactions.prototype, 'withoutOwners', () => metadata => metadata)
  },
  {
    name: 'cut-groups-last',
    bug: 'a cut takes the offsets of groups after the ends of the partitions',
    scenario: 'slow-cut',
    inject: () => markLast('groups')
  },
  {
    name: 'cut-jobs-last',
    bug: 'a cut takes the end of the job queue after the ends of the partitions',
    scenario: 'slow-cut',
    inject: () => markLast('jobs')
  },
  {
    name: 'cut-without-hold',
    bug: 'a partition deletes segments between a cut and the copy of its remainder',
    scenario: 'relocation-after-cut',
    inject: () =>
      undoAll(
        override(PartitionCuts.prototype, 'keptFrom', () => () => Infinity),
        override(PartitionCuts.prototype, 'isIntact', () => () => true)
      )
  },
  {
    name: 'extend-purged-copy',
    bug: 'a backup extends a copy although the log has purged tombstones that the copy lacks',
    scenario: 'purge-between-backups',
    inject: () => override(Copier.prototype, 'mayMissDeletion', () => () => false)
  },
  {
    name: 'prune-despite-drafts',
    bug: 'pruning removes chunks that only an unfinished run needs',
    scenario: 'pruning-beside-backup',
    // The list of a removed backup would conceal the bug from any run that takes less than a day.
    inject: () =>
      undoAll(
        override(Pruning.prototype, 'readDrafts', () => async () => {}),
        override(Pruning.prototype, 'leaveList', () => async () => {})
      )
  },
  {
    name: 'write-manifest-first',
    bug: 'a backup writes its manifest before its chunks',
    scenario: 'pruning-beside-backup',
    inject: uploadAfterManifest
  },
  {
    name: 'found-from-two-backups',
    bug: 'brokers that name different backups found one cluster',
    scenario: 'mixed-up-founders',
    inject: () => override(ListedBrokers.prototype, 'namesSameBackup', () => () => true)
  },
  {
    name: 'keep-interrupted-restore',
    bug: 'a founder whose restore was interrupted starts with the logs that it has',
    scenario: 'interrupted-restore',
    inject: keepLeftovers
  },
  {
    name: 'restore-markers-in-old-term',
    bug: 'a marker that the restore appends passes for the batch of a delivery that the cut has split',
    scenario: 'cut-inside-delivery',
    inject: () =>
      overrideGetter(LogWriter.prototype, 'lastTerm', truth =>
        function (this: LogWriter) {
          return truth.call(this) - 1 as Term
        })
  }
]
