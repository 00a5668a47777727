/**
 * Opens the data folder under the broker's security mode. A broker that has run with `on` must not start with a lower
 * mode by accident, for example because a deployment has lost a variable. The file `meta/secured` records such a run;
 * only its presence counts.
 */
import { join } from 'node:path'
import type { BrokerConfig } from '../../config/config.ts'
import { defaultArchiveFolder } from '../../config/tiering.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { replaceWhole } from '../../storage/disk/checked-file.ts'
import { DataDirectory } from '../../storage/disk/data-directory.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { diskQuotas, RealDisk } from '../../storage/disk/real-disk.ts'
import { makePrivate } from '../../storage/disk/private-folder.ts'
import { reportingDisk } from '../../storage/disk/reporting-disk.ts'

export interface OpenDirectoryOptions {
  readonly config:
    Pick<BrokerConfig, 'dataDir' | 'securityMode'> &
    Partial<Pick<BrokerConfig, 'restoreFrom' | 'archiveStore' | 'raftAddr'>>
  /** Whether the operator has confirmed a lower security mode than that of the last run. */
  readonly lowerSecurity: boolean
  /** The size of libuv's thread pool. */
  readonly poolSize: number
  readonly threads: number
  readonly logger: Logger
}

/** Writes `meta/secured` as soon as `admitsUsers` holds, unless the broker has stopped by then. It never rejects. */
export type RecordSecured = (admitsUsers: () => boolean, stopped: AbortSignal) => Promise<void>

interface OpenedDirectory {
  readonly directory: DataDirectory
  /** Set if the record has to wait until the broker has reached its cluster. */
  readonly recordSecured: RecordSecured | undefined
}

const pollMs = 50
const recordText = 'This broker has run with security.mode on. A start with a lower mode needs --lower-security.\n'

/** @throws Error  as {@link DataDirectory.open}, or if `security.mode` was lowered without confirmation */
export async function openDirectory (options: OpenDirectoryOptions): Promise<OpenedDirectory> {
  const { config: { dataDir, archiveStore = '', raftAddr = '' }, poolSize, threads, logger } = options
  // Disk errors are logged only once the folder is open. An earlier one aborts the start, which reports it anyway.
  let isOpen = false
  const disk = reportingDisk(new RealDisk(diskQuotas(poolSize, threads)), {
    error: (...line) => isOpen && logger.error(...line)
  })
  if (archiveStore !== '' || (raftAddr !== '' && await disk.stat(defaultArchiveFolder(dataDir)).catch(() => {}))) {
    await (await import('./archive-check.ts')).checkArchive({ archiveStore, dataDir }, disk, logger)
  }
  const directory = await DataDirectory.open({ path: dataDir, disk, random: cryptoRandom, lock: true })
  try {
    const recordSecured = await recordMode(disk, directory, options)
    const failure = await makePrivate(dataDir)
    if (failure !== undefined) {
      logger.warn(
        { reason: failure.message },
        "other users of this machine may read files in data_dir; make the broker's user their owner"
      )
    }
    isOpen = true
    return { directory, recordSecured }
  } catch (error) {
    // No log has been opened, so keep the folder's record of whether the last run stopped cleanly.
    await directory.close(directory.cleanStop)
    throw error
  }
}

async function recordMode (
  disk: Disk,
  { metaFolder, identity }: DataDirectory,
  { config: { dataDir, securityMode, restoreFrom = '', raftAddr = '' }, lowerSecurity, logger }: OpenDirectoryOptions
): Promise<RecordSecured | undefined> {
  const path = join(metaFolder, 'secured')
  const wasOn = await disk.stat(path) !== undefined
  if (wasOn && securityMode !== 'on') {
    if (!lowerSecurity) {
      throw new Error(
        `the broker in ${dataDir} has run with security.mode on, and ${securityMode} would let anyone in; ` +
          'start it with --security on, or confirm the change once with --lower-security'
      )
    }
    logger.warn({ mode: securityMode }, 'security was lowered: the broker accepts clients that do not log in')
    await disk.remove(path)
    await disk.syncFolder(metaFolder)
    return undefined
  }
  // A restore may need the flag, if the backup comes from a cluster with a higher mode.
  const isRestoring = restoreFrom !== '' && identity.clusterId === undefined
  if (lowerSecurity && !isRestoring) {
    logger.warn({}, '--lower-security is not needed; remove it, or a lost setting will open the broker')
  }
  if (securityMode !== 'on' || wasOn) return undefined
  const record = async (): Promise<void> => await replaceWhole(disk, path, [new TextEncoder().encode(recordText)])
  if (identity.clusterId === undefined || raftAddr === '') return await record().then(() => undefined)
  // A member cannot reach peers whose security is still off, and the rollback of a deployment must bring it back.
  return async (admitsUsers, stopped) => {
    while (!admitsUsers()) {
      if (stopped.aborted) return
      await new Promise<void>(resolve => realTimers.setTimeout(resolve, pollMs))
    }
    await record().catch((error: Error) => {
      logger.error({ reason: error.message }, 'cannot write meta/secured, so a lost setting would open the broker')
    })
  }
}
