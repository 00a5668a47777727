/**
 * The layout of a store. Several clusters can share one, because each name includes the cluster's id.
 *
 * ```
 * backups/CLUSTER/ID.json                             the manifest of a finished backup
 * spares/CLUSTER/ID.json.gz                           a compressed copy of that manifest
 * drafts/CLUSTER/ID.VERSION.json                      what an unfinished run has uploaded so far
 * removed/CLUSTER/ID-RANDOM.json                      the objects of a backup that was removed within the last day
 * removed/CLUSTER/ID-RANDOM.json.gz                   a summary of those lists and the manifests, for the next pruning
 * data/CLUSTER/TOPIC_ID-PARTITION/START-END-RANDOM    a chunk
 * data/CLUSTER/TOPIC_ID-PARTITION/state-RANDOM        a partition's snapshot
 * data/CLUSTER/metadata/state-RANDOM                  the metadata's snapshot
 * data/CLUSTER/FOLDER/OBJECT.damaged                  an empty mark, which keeps new backups from using that object
 * data/CLUSTER/FOLDER/OBJECT.archived                 the same, for an archived object that listings show as usual
 * ```
 */
import { type RandomSource, uuidHex } from '../base/prng.ts'
import type { PartitionName } from './manifest.ts'

export const manifestsFolder = 'backups/'
export const sparesFolder = 'spares/'
export const draftsFolder = (clusterId: string): string => `drafts/${clusterId}/`
export const removedFolder = (clusterId: string): string => `removed/${clusterId}/`
export const dataFolder = (clusterId: string): string => `data/${clusterId}/`
export const damageSuffix = '.damaged'
export const archiveSuffix = '.archived'

/** Returns the name of the object that a mark belongs to. Any other name is returned as it is. */
export const withoutMark = (name: string): string => name.replace(damageSuffix, '').replace(archiveSuffix, '')

export const manifestName = (clusterId: string, id: string): string => `${manifestsFolder}${clusterId}/${id}.json`
export const spareOf = (manifest: string): string => `${manifest.replace(manifestsFolder, sparesFolder)}.gz`

/** Returns an id such as `20270104-031500-250f3a`: the time in UTC, its milliseconds and a random part. */
export function newBackupId (wallMs: number, random: RandomSource): string {
  const time = new Date(wallMs).toISOString().replace(/[-:Z]/g, '').replace(/[T.]/g, '-')
  return time + uuidHex(random).slice(0, 3)
}

/** Returns the time in an id, or 0 if it has none. It is later than the backup's own after a clock has been ahead. */
export function timeInId (id: string): number {
  return Date.parse(id.replace(/^(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d)-(\d{3}).*/, '$1-$2-$3T$4:$5:$6.$7Z')) || 0
}

export function chunkName (
  clusterId: string,
  partition: PartitionName,
  start: number,
  end: number,
  random: RandomSource
): string {
  return `${folderOf(clusterId, partition)}${start}-${end}-${uuidHex(random).slice(0, 16)}`
}

export function stateName (clusterId: string, log: PartitionName | 'metadata', random: RandomSource): string {
  return `${folderOf(clusterId, log)}state-${uuidHex(random).slice(0, 16)}`
}

function folderOf (clusterId: string, log: PartitionName | 'metadata'): string {
  return `${dataFolder(clusterId)}${log === 'metadata' ? log : `${log.topicId}-${log.partition}`}/`
}

/** The names of the layout above. Each may also have the ending of a temporary file. */
const ownNames = [
  /^(backups|spares|drafts|removed)\/[^/]+\/\d{8}-[\w-]+(\.\d+)?\.json(\.gz)?$/,
  /^data\/[^/]+\/(metadata|[\w-]+-\d+)\/(state|\d+-\d+)-[\da-f]{16}$/
]

/** Whether RingMQ may have written an object of this name. It removes no others, however old they are. */
export function isOwnName (name: string): boolean {
  const object = withoutMark(name.replace(/(\.[\da-f]+\.tmp)+$/, ''))
  return ownNames.some(pattern => pattern.test(object))
}
