/** The data folder of a stopped broker, locked and opened for a salvage. */
import { join } from 'node:path'
import { metadataTopicId } from '../../actors/controller/options.ts'
import { ranked } from '../../backup/assembly/assembler.ts'
import { keyOf } from '../../backup/assembly/holdings.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import type { LogBounds, PartitionName } from '../../backup/manifest.ts'
import type { TopicId } from '../../base/ids.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { featureRange } from '../../protocol/domain/versions.ts'
import { DataDirectory } from '../../storage/disk/data-directory.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { RealDisk } from '../../storage/disk/real-disk.ts'
import { FolderLockedError } from '../../storage/disk/folder-lock.ts'
import { heldBy, jobsTopic } from '../../protocol/domain/internal-topics.ts'
import { JournalIndexes } from '../../storage/log/journal/journal-indexes.ts'
import { JournalReplay } from '../../storage/log/journal/journal-replay.ts'
import { bootHash } from '../../storage/log/recovery/checkpoint.ts'
import { LogLossMarkers } from '../../replication/replica/log-loss-markers.ts'
import { coordinatedEntries } from '../../actors/coordinator/coordinated-entries.ts'
import type { SalvagedLog } from './inventory.ts'
import { coordinatorTopicOf, metadataEntries, type MetadataEntries } from './stored-states.ts'
import {
  openSurvivingFiles,
  readPartition,
  readStateMachine,
  type SurvivingFiles,
  type SurvivingLog,
  type SurvivingPartition
} from './surviving-log.ts'

export type Place = Omit<PartitionName, 'topic'>
type Found<Log> = Log & Omit<SalvagedLog<LogBounds>, 'doubt'> & {
  /** Says why more may be missing at the log's end. */
  readonly lostEndReason: string | undefined
}
export type FoundPartition = Found<(SurvivingLog | SurvivingPartition) & { readonly topic: string }>

export class Survivor {
  readonly directory: DataDirectory
  /** Undefined if the folder has lost its identity, and the operator has not named its cluster. */
  clusterId: string | undefined
  readonly #disk: Disk
  readonly #journals: JournalReplay
  /** Names for deleted topics, whose files may still be there. Files without a name would pass for a lost topic. */
  readonly #deleted = new Map<TopicId, string>()

  private constructor (directory: DataDirectory, disk: Disk) {
    this.directory = directory
    this.clusterId = directory.identity.clusterId
    this.#disk = disk
    this.#journals = new JournalReplay(disk, directory.metaFolder, new JournalIndexes(disk, directory.metaFolder).find)
  }

  /** @throws BackupError  if the folder holds no cluster's data, or is in use */
  static async open (
    path: string,
    { disk = new RealDisk(), lock = true }: { disk?: Disk, lock?: boolean } = {}
  ): Promise<Survivor> {
    const metadata = join(path, 'topics', keyOf({ topicId: metadataTopicId, partition: 0 }))
    if (await disk.stat(join(path, 'meta', 'identity')) === undefined && (await disk.list(metadata)).length === 0) {
      throw new BackupError('notFound', `${path} is not a broker's data folder: it has no file meta/identity`)
    }
    const directory = await DataDirectory.open({ path, disk, random: cryptoRandom, lock, mayLackIdentity: true }).catch(
      error => {
        if (!(error instanceof FolderLockedError)) throw error
        throw new BackupError('rejected', `${path} is in use by a broker or another salvage; stop that first`)
      }
    )
    const survivor = new Survivor(directory, disk)
    if (directory.identity.clusterId !== undefined || directory.identity.isLost === true) return survivor
    await survivor.close()
    throw new BackupError('rejected', `${path} holds no data, because its broker has never joined a cluster`)
  }

  async wasSecured (): Promise<boolean> {
    return await this.#disk.stat(join(this.directory.metaFolder, 'secured')) !== undefined
  }

  async listPartitions (): Promise<Place[]> {
    const names = await this.#disk.list(join(this.directory.path, 'topics'))
    return [...new Set(names.map(name => name.replace(/\.damaged$/, '')))].flatMap(name => {
      const [, topicId, partition] = /^([0-9a-f]{32})-(\d+)$/.exec(name) ?? []
      if (topicId === undefined || topicId === metadataTopicId) return []
      return { topicId: topicId as TopicId, partition: Number(partition) }
    })
  }

  async readMetadata (): Promise<Found<SurvivingLog & { readonly entries: MetadataEntries }>> {
    const logs = await this.#read({ topicId: metadataTopicId, partition: 0 }, async files => {
      const entries = metadataEntries()
      entries.machine.observer = {
        applied: (_, { deleted }) => deleted && this.#deleted.set(deleted.id, `deleted-${deleted.id}`),
        replaced: () => {}
      }
      return { ...await readStateMachine(files, entries), entries }
    })
    const found = logs[0]!
    if (found.entries.machine.state.featureLevel <= featureRange.max) return found
    throw new BackupError(
      'rejected',
      `a newer version of RingMQ has used ${this.directory.path}; salvage with that one`
    )
  }

  /** Returns the partition's logs, the best one first. */
  async readPartition (place: Place, metadata: MetadataEntries): Promise<FoundPartition[]> {
    const topic = metadata.machine.state.topics.get(place.topicId)
    return await this.#read(place, async files => {
      const { name, holds } = topic === undefined
        ? coordinatorTopicOf(files.snapshot?.bytes) ?? {}
        : { name: topic.name, holds: heldBy(topic) }
      const entries = coordinatedEntries(holds)
      if (entries !== undefined) return { ...await readStateMachine(files, entries), topic: name! }
      const log = await readPartition(files)
      return {
        ...log,
        topic: name ?? (log.owner.highestJob > 0 ? jobsTopic.name : this.#deleted.get(place.topicId) ?? '')
      }
    })
  }

  /** A broker that finds a damaged log moves it aside and starts a new one. Either of them may hold more. */
  async #read<Log extends SurvivingLog> (
    place: Place,
    read: (files: SurvivingFiles) => Promise<Log>
  ): Promise<Array<Found<Log>>> {
    const current = join(this.directory.path, 'topics', keyOf(place))
    const markers = new LogLossMarkers(this.#disk, current, () => {})
    const found: Array<Found<Log>> = []
    for (const directory of await markers.keepsDamaged() ? [current, markers.damagedDirectory] : [current]) {
      const files = await openSurvivingFiles(this.#disk, directory, this.#journals, bootHash(this.directory.bootId))
      const log = await read(files)
      let lostEndReason = await markers.read() === undefined ? undefined : 'the broker was still catching up'
      if (files.checkpoint === undefined && log.bounds.end > 0) lostEndReason = 'its checkpoint is lost'
      if (files.torn !== undefined) lostEndReason = 'its last write is torn'
      if (files.hasLostJournal) lostEndReason = 'its journal is damaged'
      if (files.bases.length === 0) lostEndReason = 'its segments are missing'
      found.push({ ...log, copy: log.bounds, lostEndReason })
    }
    return ranked(found)
  }

  /** Leaves the record of how the broker stopped as it was. */
  async close (): Promise<void> {
    await this.directory.close(this.directory.cleanStop)
  }
}
