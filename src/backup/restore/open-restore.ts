/** Connects a restore to the real disk and store. Only a broker that restores a backup loads this module. */
import { openStore } from '../../storage/objects/open-store.ts'
import { diskQuotas, RealDisk } from '../../storage/disk/real-disk.ts'
import { RestoringStart, type RestoringStartOptions } from './restoring-start.ts'

/** @param poolSize  the size of libuv's pool. The restore uses all of it, because the threads have no work yet. */
export function openRestore (
  options: Omit<RestoringStartOptions, 'disk' | 'openStore' | 'openArchive'>,
  poolSize: number
): RestoringStart {
  return new RestoringStart({
    ...options,
    disk: new RealDisk(diskQuotas(poolSize, 1)),
    openStore: async () => await openStore(options.config.restoreFrom),
    openArchive: openStore
  })
}
