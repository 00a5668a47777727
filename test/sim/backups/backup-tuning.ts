/** Lowers the sizes and waits of backups, so that a few seconds hold several runs with several chunks for each log. */
import { shareLimits } from '../../../src/actors/partition/share/limits.ts'
import { clusterWaits } from '../../../src/backup/cluster/brokers.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { cutLimits } from '../../../src/protocol/domain/cut-steps.ts'
import { handleBackupRead, handleBackupStep } from '../../../src/net/kafka/requests/admin/backup.ts'
import { routes } from '../../../src/net/kafka/routes.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { override, overrideGetter } from '../mutations/mutation.ts'
import { adjust, undoAll } from '../undo.ts'
import type { BackupsShape } from './backup-shape.ts'

/** @returns a function that restores the product's values */
export function tuneBackups (shape: BackupsShape | undefined): () => void {
  if (shape === undefined) return () => {}
  const { chunkBytes, holdMs } = shape
  return undoAll(
    adjust(copyTuning, { chunkBytes, readBytes: chunkBytes / 2, smallChunksMax: 3, draftIntervalMs: 100 }),
    adjust(cutLimits, { holdMs, freeBytesMin: 2048, pieceBytesMax: chunkBytes }),
    adjust(clusterWaits, { holderMs: 500 }),
    adjust(clusterWaits.retry, { msMax: 200 }),
    adjust(clusterWaits.repeat, { firstMs: 200 }),
    adjust(shareLimits, { windowMax: 6, parkAfterMs: 0 }),
    // The models know only committed entries, so a leader on full disks serves a cut only if it has no others.
    overrideGetter(Replica.prototype, 'uncommittableEnd', truth =>
      function (this: Replica) {
        return truth.call(this) === this.highWatermark ? this.highWatermark : undefined
      }),
    // A broker loads these handlers on their first request, which takes real time.
    override(routes, 'backupRead', () => handleBackupRead),
    override(routes, 'backupStep', () => handleBackupStep)
  )
}
