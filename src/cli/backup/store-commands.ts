/** Implements `ringmq backup list`, `verify` and `repair`, which need only the store. */
import { CheckedReader } from '../../backup/assembly/checked-reader.ts'
import { BackupError, ifDamaged } from '../../storage/objects/backup-error.ts'
import { findRecoverable, isOnlySpare, listBackups, readManifest } from '../../backup/catalog.ts'
import { topicsInArchive } from '../../backup/history.ts'
import { describeLosses } from '../../backup/losses.ts'
import type { Manifest } from '../../backup/manifest.ts'
import { getObject } from '../../storage/objects/objects.ts'
import { bytesOf } from '../../backup/manifest-objects.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { Store } from '../../storage/objects/store.ts'
import { countDamaged, listSizes, verifyBackup } from '../../backup/verify.ts'
import { formatBytes } from '../../base/text/units.ts'
import { readInventories } from '../../backup/salvage/inventory.ts'
import { internalTopic } from '../../protocol/domain/internal-topics.ts'
import { valueWithoutSecrets } from '../../base/text/secrets.ts'
import { commandLine, shellWord } from '../command-line.ts'
import { CliError, exitCode } from '../failure.ts'
import { printJson, printLine, printNote, printWarning } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { plural, Table } from '../terminal/table.ts'
import { noteArchived } from './archive-note.ts'

export interface StoreFlags {
  readonly store: string
  readonly json?: boolean
}

const originNotes = { cluster: '', kafka: 'from Kafka', salvage: 'salvaged', repair: 'repaired' }

export const storeWord = ({ store }: StoreFlags): string => shellWord(valueWithoutSecrets(store))
export const storeCommand = (words: string, flags: StoreFlags): string =>
  commandLine(`backup ${words} --store ${storeWord(flags)}`)

/** @param id  of the damaged backup, if it may not be the newest */
export function noteRepair (id: string | undefined, flags: StoreFlags): void {
  const command = storeCommand(id === undefined ? 'repair' : `repair ${shellWord(id)}`, flags)
  printNote(`note: if you need this backup's data, make a backup from its intact parts with: ${command}`)
}

export async function list (flags: StoreFlags): Promise<void> {
  const store = await openStore(flags.store)
  const backups = []
  try {
    for await (const backup of describeAll(store)) backups.push(backup)
    backups.sort((a, b) => a.id < b.id ? -1 : 1)
    // This is only a hint, so an unreadable inventory must not hide the backups.
    for (const { broker, clusterId, backup } of await readInventories(store, undefined, printWarning).catch(() => [])) {
      if (backup !== undefined) continue
      const finish = storeCommand(`salvage --finish --cluster ${shellWord(clusterId)}`, flags)
      printNote(`note: the salvage of ${broker} waits for: ${finish}`)
    }
  } finally {
    store.close()
  }
  if (flags.json === true) return printJson(backups)
  if (backups.length === 0) return printLine(`${store.url} holds no backup`)
  const table = new Table(['backup', 'time (UTC)', 'cluster', 'topics', 'size', 'note'])
  for (const backup of backups) {
    if ('problem' in backup) {
      table.push([backup.id, '', backup.clusterId, '', '', 'unreadable'])
      printNote(`ringmq: ${backup.problem}`)
      continue
    }
    const { id, createdMs, clusterId, topics, bytes, origin, excluded, damagedFiles = 0, losses } = backup
    const time = new Date(createdMs).toISOString().slice(0, 16).replace('T', ' ')
    const notes = [
      damagedFiles > 0 ? `DAMAGED in ${plural(damagedFiles, 'file')}` : '',
      originNotes[origin] + (losses.length > 0 ? ' with losses' : ''),
      backup.isFinal === undefined ? '' : backup.isFinal ? 'final' : 'rehearsal',
      excluded.length > 0 ? `without ${excluded.join(', ')}` : '',
      backup.needsArchive === undefined ? '' : `without the archive of ${backup.needsArchive.join(', ')}`
    ]
    table.push([id, time, clusterId, topics.length, formatBytes(bytes), notes.filter(note => note !== '').join(', ')])
  }
  console.log(table.toString())
  for (const backup of backups) {
    if ('losses' in backup) { for (const line of describeLosses(backup.losses)) printLine(`${backup.id}: ${line}`) }
  }
}

/** Summarises each backup. An unreadable manifest becomes a `problem`, so that it does not hide the other backups. */
export async function* describeAll (store: Store) {
  for (const [clusterId, backups] of Map.groupBy(await listBackups(store), ({ clusterId }) => clusterId)) {
    // The manifests are read afterwards, so a backup that is pruned meanwhile does not pass for a damaged one.
    const sizes = await listSizes(store, clusterId).catch((error: unknown) => {
      if (!(error instanceof BackupError)) throw error
      printWarning(`the backups of cluster ${clusterId} are not checked for missing files: ${error.message}`)
      return undefined
    })
    for (const backup of backups) {
      try {
        let damagedManifests = 0
        const manifest = await readManifest(store, backup, () => damagedManifests++)
        yield describe(manifest, sizes && countDamaged(manifest, sizes) + damagedManifests)
      } catch (error) {
        if (!(error instanceof BackupError) || !['damaged', 'rejected', 'notFound'].includes(error.problem)) throw error
        yield { id: backup.id, clusterId, problem: error.message }
      }
    }
  }
}

function describe (manifest: Manifest, damagedFiles: number | undefined) {
  const { id, clusterId, createdMs, origin, version, securityMode, excluded, partitions, losses = [] } = manifest
  const topics = [...new Set(partitions.map(({ topic }) => topic))].filter(topic => !internalTopic(topic)).sort()
  const [bytes, inArchive] = [bytesOf(manifest), topicsInArchive(partitions)]
  return {
    id,
    clusterId,
    createdMs,
    origin,
    version,
    securityMode,
    bytes,
    topics,
    excluded,
    needsArchive: inArchive.length === 0 ? undefined : inArchive,
    damagedFiles,
    losses,
    isFinal: manifest.isFinal
  }
}

export async function verify (wanted: string | undefined, flags: StoreFlags): Promise<void> {
  const store = await openStore(flags.store)
  try {
    const manifest = await readManifest(store, wanted).catch(ifDamaged(error => {
      noteRepair(wanted, flags)
      throw error
    }))
    const [{ id, clusterId, losses = [] }, bytes] = [manifest, bytesOf(manifest)]
    if (wanted === undefined) {
      await noteOtherClusters(store, clusterId, 'checking')
      const newest = await findRecoverable(store, undefined)
      if (isOnlySpare(newest)) {
        printWarning(
          `the newer backup ${newest.id} has lost its manifest; unless it was removed on purpose, run: ` +
            storeCommand(`repair ${newest.id}`, flags)
        )
      }
    }
    const { problems: found, markFailure } = await withProgress(bytes, tell => verifyBackup(store, manifest, tell))
    const problems = found.length > 0 ? found : await metadataProblems(store, manifest)
    const intact = problems.length === 0
    if (flags.json !== true) describeLosses(losses).forEach(printLine)
    if (flags.json === true) printJson({ id, clusterId, bytes, intact, problems, losses })
    else if (intact) printLine(`backup ${id} is intact: ${formatBytes(bytes)} checked`)
    else problems.forEach(printLine)
    noteArchived(manifest)
    if (intact) return
    noteRepair(id, flags)
    const advice = markFailure === undefined
      ? 'make a new backup, which will not use the damaged parts'
      : `make a new backup with --full, because the damage could not be marked: ${markFailure}`
    throw new CliError(`backup ${id} is damaged in ${plural(problems.length, 'place')}; ${advice}`, exitCode.damaged)
  } finally {
    store.close()
  }
}

/** Loads the metadata as a restore does, because an altered snapshot can have the right checksum. */
async function metadataProblems (store: Store, { metadata }: Manifest): Promise<string[]> {
  const { metadataEntries } = await import('../../backup/salvage/stored-states.ts')
  return await getObject(store, metadata).then(metadataEntries).then(() => [], ifDamaged(({ message }) => [message]))
}

export async function repair (wanted: string | undefined, flags: StoreFlags): Promise<void> {
  const store = await openStore(flags.store)
  try {
    const { repairBackup } = await import('../../backup/salvage/repair.ts')
    const backup = await findRecoverable(store, wanted)
    if (wanted === undefined) await noteOtherClusters(store, backup.clusterId, 'repairing')
    const bytes = await readManifest(store, backup).then(bytesOf, ifDamaged(() => 0))
    const { manifest: { id, clusterId, losses = [] }, source } = await withProgress(
      bytes,
      onChecked => repairBackup(new CheckedReader(store, onChecked), backup, printWarning)
    )
    if (flags.json === true) return printJson({ id, clusterId, losses })
    describeLosses(losses).forEach(printLine)
    if (id === backup.id) return printLine(`backup ${id} has no damaged or missing file`)
    printLine(`made backup ${id} from the intact parts of ${source.id}`)
  } finally {
    store.close()
  }
}

/** The newest backup may be another team's, or that of the empty cluster which has started in place of a lost one. */
async function noteOtherClusters (store: Store, chosen: string, action: string): Promise<void> {
  const newest = new Map((await listBackups(store)).map(({ clusterId, id }) => [clusterId, id]))
  newest.delete(chosen)
  if (newest.size === 0) return
  printNote(`note: the store has backups of several clusters; ${action} only the newest, of cluster ${chosen}`)
  for (const [clusterId, id] of newest) printNote(`note: for cluster ${clusterId}, give the id ${id}`)
}

async function withProgress<Result> (
  bytes: number,
  check: (onChecked: (bytes: number) => void) => Promise<Result>
): Promise<Result> {
  const bar = await showProgress(`verifying {bar} {percentage}% of ${formatBytes(bytes)}`, bytes)
  let checkedBytes = 0
  return await check(more => {
    checkedBytes += more
    bar?.update(Math.min(bytes, checkedBytes))
  }).finally(() => bar?.stop())
}
