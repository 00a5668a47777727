/** What the settings of a topic and of a broker say about tiered storage. Reactor threads load this file. */
import { join } from 'node:path'

type Config = Readonly<Record<string, string>>

export const tieringSetting = 'remote.storage.enable'

/**
 * The controller keeps this among a topic's settings, so that replicas learn both at once. It is not in the list of
 * topic settings, so clients can neither see nor set it.
 */
export const generationKey = 'ringmq.archive.generation'

export const isTiered = (config: Config): boolean => config[tieringSetting] === 'true'

/** Returns 0 if the topic has never been tiered. A topic that has been tiered since its creation stores no number. */
export const generationOf = (config: Config): number => Number(config[generationKey] ?? (isTiered(config) ? 1 : 0))

/** The store of a single broker without `archive.store`. */
export const defaultArchiveFolder = (dataDir: string): string => join(dataDir, 'archive')

/** Returns undefined if the broker has no store. One that others can join has no default, as they must share it. */
export function archiveUrlOf (
  { archiveStore, dataDir, raftAddr }: Readonly<Record<'archiveStore' | 'dataDir' | 'raftAddr', string>>
): string | undefined {
  if (dataDir === 'memory') return undefined
  if (archiveStore !== '') return archiveStore
  return raftAddr === '' ? defaultArchiveFolder(dataDir) : undefined
}
