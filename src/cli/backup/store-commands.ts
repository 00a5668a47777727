/** Implements `ringmq backup list`, `verify` and `repair`, which need only the store. */
import { BackupError } from '../../backup/backup-error.ts'
import { listBackups, type ListedBackup, readManifest } from '../../backup/catalog.ts'
import { describeLosses } from '../../backup/losses.ts'
import type { Manifest } from '../../backup/manifest.ts'
import { bytesOf } from '../../backup/objects.ts'
import { openStore } from '../../backup/stores/open-store.ts'
import type { Store } from '../../backup/stores/store.ts'
import { type Verification, verifyBackup } from '../../backup/verify.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { formatBytes } from '../../base/text/units.ts'
import { readInventories } from '../../broker/salvage/inventory.ts'
import { internalTopic } from '../../domain/internal-topics.ts'
import { CliError, exitCode } from '../failure.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { plural, Table } from '../terminal/table.ts'

export interface StoreFlags {
  readonly store: string
  readonly json?: boolean
}

const originNotes = { cluster: '', salvage: 'salvaged', repair: 'repaired' }

export async function list (flags: StoreFlags): Promise<void> {
  const store = await openStore(flags.store)
  const backups = []
  try {
    for (const backup of await listBackups(store)) backups.push(await describe(store, backup))
    // This is only a hint, so an unreadable inventory must not hide the backups.
    for (const { broker, clusterId, backup } of await readInventories(store).catch(() => [])) {
      if (backup !== undefined) continue
      printNote(`note: the salvage of ${broker} of cluster ${clusterId} waits for "backup salvage --finish"`)
    }
  } finally {
    store.close()
  }
  if (flags.json === true) return printJson(backups)
  if (backups.length === 0) return printLine(`${store.url} holds no backup`)
  const table = new Table(['backup', 'time (UTC)', 'cluster', 'topics', 'size', 'note'])
  for (const backup of backups) {
    if (backup.problem !== undefined) {
      table.push([backup.id, '', backup.clusterId, '', '', 'unreadable'])
      printNote(`ringmq: ${backup.problem}`)
      continue
    }
    const { id, createdMs, clusterId, topics, bytes, origin, excluded } = backup
    const time = new Date(createdMs).toISOString().slice(0, 16).replace('T', ' ')
    const note = [originNotes[origin], excluded.length > 0 ? `without ${excluded.join(', ')}` : ''].join(' ').trim()
    table.push([id, time, clusterId, topics.length, formatBytes(bytes), note])
  }
  console.log(table.toString())
}

/** Summarises a backup. An unreadable manifest becomes a `problem`, so that it does not hide the other backups. */
async function describe (store: Store, backup: ListedBackup) {
  const { id, clusterId } = backup
  try {
    const manifest = await readManifest(store, backup)
    const { createdMs, origin, version, securityMode, excluded, partitions } = manifest
    const topics = [...new Set(partitions.map(({ topic }) => topic))].filter(topic => !internalTopic(topic)).sort()
    return { id, clusterId, createdMs, origin, version, securityMode, bytes: bytesOf(manifest), topics, excluded }
  } catch (error) {
    if (!(error instanceof BackupError) || !['damaged', 'rejected', 'notFound'].includes(error.problem)) throw error
    return { id, clusterId, problem: error.message }
  }
}

export async function verify (wanted: string | undefined, flags: StoreFlags): Promise<void> {
  const store = await openStore(flags.store)
  try {
    const manifest = await readManifest(store, wanted)
    const [{ id, clusterId }, bytes] = [manifest, bytesOf(manifest)]
    // After a disaster, the newest backup may be that of the empty cluster which has started in place of the lost one.
    if (wanted === undefined && (await listBackups(store)).some(other => other.clusterId !== clusterId)) {
      printNote(`note: the store has backups of several clusters; checking only the newest, of cluster ${clusterId}`)
    }
    const { problems, markFailure } = await verifyWithProgress(store, manifest)
    const intact = problems.length === 0
    if (flags.json === true) printJson({ id, clusterId, bytes, intact, problems })
    else if (intact) printLine(`backup ${id} is intact: ${formatBytes(bytes)} checked`)
    else problems.forEach(printLine)
    if (intact) return
    printNote('note: if the cluster is lost, "backup repair" makes a backup from the intact parts')
    const advice = markFailure === undefined
      ? 'make a new backup, which will not use the damaged parts'
      : `make a new backup with --full, because the damage could not be marked: ${markFailure}`
    throw new CliError(`backup ${id} is damaged in ${plural(problems.length, 'place')}; ${advice}`, exitCode.damaged)
  } finally {
    store.close()
  }
}

export async function repair (wanted: string | undefined, flags: StoreFlags): Promise<void> {
  const store = await openStore(flags.store)
  try {
    const manifest = await readManifest(store, wanted)
    const { damaged } = await verifyWithProgress(store, manifest)
    const { repairBackup } = await import('../../broker/salvage/repair.ts')
    const { id, losses = [] } = damaged.size === 0
      ? manifest
      : await repairBackup(store, manifest, damaged, cryptoRandom)
    if (flags.json === true) return printJson({ id, losses })
    if (damaged.size === 0) return printLine(`backup ${id} has no damaged or missing file`)
    describeLosses(losses).forEach(printLine)
    printLine(`made backup ${id} from the intact parts of ${manifest.id}`)
  } finally {
    store.close()
  }
}

async function verifyWithProgress (store: Store, manifest: Manifest): Promise<Verification> {
  const bytes = bytesOf(manifest)
  const bar = await showProgress(`verifying {bar} {percentage}% of ${formatBytes(bytes)}`, bytes)
  let checkedBytes = 0
  return await verifyBackup(store, manifest, more => bar?.update(checkedBytes += more)).finally(() => bar?.stop())
}
