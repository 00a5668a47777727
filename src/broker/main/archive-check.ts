/** Checks `archive.store` at the start. It does not contact the store, because a broker must start without it. */
import { join, resolve } from 'node:path'
import type { Logger } from '../../base/logging/logger.ts'
import { type BrokerConfig, ConfigError } from '../../config/config.ts'
import { defaultArchiveFolder } from '../../config/tiering.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { folderOfStore } from '../../storage/objects/open-store.ts'

/** @throws ConfigError  if the store is invalid, or if a single broker would lose its history by becoming a cluster */
export async function checkArchive (
  { archiveStore, dataDir }: Pick<BrokerConfig, 'archiveStore' | 'dataDir'>,
  disk: Disk,
  logger: Logger
): Promise<void> {
  const folder = resolve(defaultArchiveFolder(dataDir))
  try {
    if (archiveStore !== '' && folderOfStore(archiveStore) === folder) return
  } catch (error) {
    throw new ConfigError([`archive.store: ${(error as Error).message}`])
  }
  if (!await holdsChunks(disk, folder)) return
  if (archiveStore === '') {
    throw new ConfigError([
      `archive.store: must be set, as raft_addr is set and ${folder} holds the history of tiered topics; ` +
      "copy that folder's contents to a bucket or folder that all brokers share, and name it here"
    ])
  }
  logger.warn(
    { folder },
    'this folder holds the history of tiered topics, but the broker reads only archive.store; ' +
      'make sure that its contents were copied there, and then remove it'
  )
}

/** @param depth  the levels of folders above the chunks: the cluster, the topic and the partition */
async function holdsChunks (disk: Disk, folder: string, depth = 3): Promise<boolean> {
  for (const name of await disk.list(folder).catch(() => [])) {
    if (depth === 0 ? name.endsWith('.log') : await holdsChunks(disk, join(folder, name), depth - 1)) return true
  }
  return false
}
