/**
 * The start of a broker that restores a backup. See docs/internals/backup.md.
 *
 * ```
 *   check the folder -> discovery -> check the backup -> meta/restoring -> logs -> identity -> remove meta/restoring
 * ```
 * Saving the identity commits the restore. Until then the broker has neither voted nor served a client, so the next
 * start can delete its logs and begin again, even with another backup.
 */
import { join } from 'node:path'
import { Archives, type OpenArchive } from '../../backup/archives.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { readManifest } from '../../backup/catalog.ts'
import type { Manifest } from '../../backup/manifest.ts'
import { checkPresent } from '../../backup/manifest-objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { systemClock } from '../../base/clock.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { SecurityMode } from '../../config/listeners.ts'
import { archiveUrlOf } from '../../config/tiering.ts'
import { findMembership, type FindOptions } from '../../net/discovery/find-membership.ts'
import { type Membership, unmarkedId } from '../../net/discovery/membership.ts'
import type { Restore } from '../../net/discovery/newcomer.ts'
import type { DataDirectory } from '../../storage/disk/data-directory.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { RestoredReplicas } from './restored-replicas.ts'
import { hasArchiveKey } from './restored-tiering.ts'

export interface RestoringStartOptions extends FindOptions {
  readonly config: BrokerConfig
  /** The defaults of topics that the configuration names. */
  readonly topicDefaults?: Readonly<Record<string, string>>
  readonly directory: DataDirectory
  readonly disk: Disk
  /** Whether the operator has confirmed a lower security mode than the backup's. */
  readonly lowerSecurity: boolean
  /** Called only if the broker may found the cluster. */
  readonly openStore: () => Promise<Store>
  /** Called only for a backup with tiered topics. By default, the archive is the backups' store. */
  readonly openArchive?: OpenArchive
}

const securityRanks: Record<SecurityMode, number> = { off: 0, migrate: 1, on: 2 }

export class RestoringStart implements Restore {
  readonly backupId: string
  readonly topicDefaults: Readonly<Record<string, string>>
  readonly #options: RestoringStartOptions
  readonly #topicsFolder: string
  readonly #archives: Archives
  #store: Store | undefined
  #manifest: Promise<Manifest> | undefined

  constructor (options: RestoringStartOptions) {
    this.#options = options
    this.backupId = options.config.restoreBackup
    this.topicDefaults = { ...options.topicDefaults, ...archiveUrlOf(options.config) && { [hasArchiveKey]: 'set' } }
    this.#archives = new Archives(options.openArchive ?? options.openStore)
    this.#topicsFolder = join(options.directory.path, 'topics')
  }

  /**
   * Finds the broker's cluster, and restores the backup if the broker is one of its founders.
   * @throws BackupError  if the folder or the backup does not allow the restore
   */
  async findMembership (): Promise<Membership> {
    const { directory, logger, signal } = this.#options
    const restore = this.backupId === '' ? undefined : this
    await this.#checkFolder()
    // Closing the store ends the downloads in flight, so that a stop need not wait for them.
    const closeStore = (): void => {
      this.#store?.close()
      this.#archives.close()
    }
    signal.addEventListener('abort', closeStore)
    try {
      const membership = await findMembership({ ...this.#options, restore })
      if (await directory.isRestoring()) await directory.setRestoring(false)
      if (restore !== undefined) {
        logger.warn({}, 'messages and offsets do not expire by age until the broker starts without --restore-from')
      }
      return membership
    } catch (error) {
      signal.throwIfAborted()
      throw error
    } finally {
      signal.removeEventListener('abort', closeStore)
      closeStore()
    }
  }

  async check (): Promise<void> {
    await (this.#manifest ??= this.#readManifest())
  }

  async fill (membership: Membership): Promise<void> {
    const { directory, logger, clock = systemClock } = this.#options
    if (!membership.metadataInitialVoters.some(({ member }) => member === membership.member)) {
      logger.info({}, 'the cluster has already restored the backup, so this broker joins it empty')
      return await this.removeLeftovers()
    }
    await this.check()
    const replicas = await RestoredReplicas.plan({
      ...this.#options,
      clock,
      membership,
      store: this.#store!,
      archives: this.#archives,
      manifest: await this.#manifest!,
      topicsFolder: this.#topicsFolder
    })
    await this.removeLeftovers()
    await replicas.checkSpace()
    await directory.setRestoring(true)
    await replicas.write()
  }

  /** Removes the logs that an interrupted restore has written. */
  async removeLeftovers (): Promise<void> {
    const { disk } = this.#options
    for (const name of await disk.list(this.#topicsFolder)) await disk.removeFolder(join(this.#topicsFolder, name))
    await disk.syncFolder(this.#topicsFolder)
  }

  async #checkFolder (): Promise<void> {
    const { directory, disk } = this.#options
    const { clusterId } = directory.identity
    const backupId = unmarkedId(directory.identity)
    const refusal = (text: string): BackupError => new BackupError('rejected', `data_dir ${directory.path} ${text}`)
    const isUnfinished = clusterId === undefined && await directory.isRestoring()
    if (this.backupId === '') {
      if (!isUnfinished) return
      throw refusal(
        'holds an unfinished restore: start the broker with --restore-from and --restore-backup again, ' +
          'or empty the folder'
      )
    }
    if (isUnfinished || backupId === this.backupId) return
    if (clusterId === undefined && (await disk.list(this.#topicsFolder)).length === 0) return
    const owner = clusterId === undefined ? 'another broker' : `cluster ${clusterId}`
    const origin = backupId === undefined ? '' : `, which was restored from backup ${backupId}`
    throw refusal(
      `already holds the data of ${owner}${origin}: restore into an empty folder, ` +
        'or start without --restore-from and --restore-backup to keep that data'
    )
  }

  async #readManifest (): Promise<Manifest> {
    const { config: { securityMode }, lowerSecurity, openStore, logger, signal } = this.#options
    const store = this.#store = await openStore()
    signal.throwIfAborted()
    const manifest = await readManifest(store, this.backupId)
    if (securityRanks[securityMode] < securityRanks[manifest.securityMode] && !lowerSecurity) {
      throw new BackupError(
        'rejected',
        `backup ${manifest.id} was made with security.mode ${manifest.securityMode}, and ${securityMode} would let ` +
          `anyone in; start the broker with --security ${manifest.securityMode}, ` +
          'or confirm the change with --lower-security'
      )
    }
    await checkPresent(store, manifest)
    if (manifest.isFinal === false) {
      logger.warn(
        {},
        `backup ${manifest.id} is a rehearsal: it was imported from Kafka without --final, so it may lack messages ` +
          'and hold parts of transactions; do not move clients to this cluster'
      )
    }
    if (manifest.isFinal !== undefined && manifest.securityMode === 'on' && securityMode !== 'off') {
      logger.warn(
        {},
        'an import from Kafka holds no passwords; log in as admin, and run "ringmq user add" for each user'
      )
    }
    return manifest
  }
}
