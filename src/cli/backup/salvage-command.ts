/** Implements `ringmq backup salvage`, which makes a backup from the data folders of stopped brokers. */
import { Archives } from '../../backup/archives.ts'
import { keyOf, nameOf } from '../../backup/assembly/holdings.ts'
import { asRanges, describeLosses, logOf } from '../../backup/losses.ts'
import { bytesOf } from '../../backup/manifest-objects.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { Choice, Finished } from '../../backup/salvage/finish.ts'
import { damageOf } from '../../backup/salvage/inventory.ts'
import type { Survivor } from '../../backup/salvage/survivor.ts'
import { expandHome } from '../../config/home-path.ts'
import { defaultArchiveFolder } from '../../config/tiering.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { printJson, printLine, printWarning } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { plural, Table } from '../terminal/table.ts'
import { noteArchived } from './archive-note.ts'
import { storeCommand, type StoreFlags, storeWord } from './store-commands.ts'

export interface SalvageFlags extends StoreFlags {
  readonly dataDir?: string
  readonly finish?: boolean
  readonly archive?: string
  readonly cluster?: string
  readonly skipInterrupted?: boolean
}

export async function salvage (flags: SalvageFlags): Promise<void> {
  if (flags.finish === true && flags.dataDir === undefined) return await finish(flags)
  if (flags.dataDir !== undefined && flags.finish !== true) {
    const { Survivor } = await import('../../backup/salvage/survivor.ts')
    const survivor = await Survivor.open(expandHome(flags.dataDir))
    return await upload(survivor, flags).finally(() => survivor.close())
  }
  throw usageError('run the salvage with --data-dir for each survivor, and then once with --finish')
}

async function upload (survivor: Survivor, flags: SalvageFlags): Promise<void> {
  const { uploadSurvivor } = await import('../../backup/salvage/upload.ts')
  survivor.clusterId ??= flags.cluster
  if (flags.cluster !== undefined && (flags.cluster !== survivor.clusterId || !/^[0-9a-f]{32}$/.test(flags.cluster))) {
    throw usageError(`${flags.cluster} is not the id of this folder's cluster`)
  }
  const ownFolder = defaultArchiveFolder(survivor.directory.path)
  const [archive] = await Array.fromAsync(new Archives(openStore).ifPresent(ownFolder, 'make that folder readable'))
  const count = (await survivor.listPartitions()).length
  const store = await openStore(flags.store, { create: true })
  const progress = await showProgress('salvaging {bar} {value} of {total} partitions, {size}', count, { size: '' })
  const onProgress = (done: number, bytes: number): void => progress?.update(done, { size: formatBytes(bytes) })
  const { inventory, uploadedBytes } = await uploadSurvivor(survivor, store, onProgress, undefined, archive).finally(
    () => {
      progress?.stop()
      store.close()
    }
  )
  const { broker, clusterId, metadata, partitions } = inventory
  if (survivor.clusterId === undefined) {
    printWarning(
      `meta/identity is damaged or missing, so the folder counts as one of cluster ${clusterId}; ` +
        'if the other survivors show another id, repeat this command with that id as --cluster'
    )
  }
  for (const { text } of damageOf(metadata)) printWarning(`the metadata: ${text}`)
  for (const { copy, ...log } of partitions) {
    const name = copy.topic === '' ? keyOf(copy) : `${copy.topic} partition ${copy.partition}`
    for (const { text } of damageOf(log)) printWarning(`${name}: ${text}`)
  }
  if (flags.json === true) return printJson({ broker, clusterId, partitions: count, uploadedBytes })
  printLine(
    `salvaged ${broker} of cluster ${clusterId}: ${plural(count, 'partition')}, ${formatBytes(uploadedBytes)} uploaded`
  )
  const cluster = flags.cluster === undefined ? '' : ` --cluster ${clusterId}`
  printLine(`after the last survivor, run: ${storeCommand(`salvage --finish${cluster}`, flags)}`)
}

async function finish (flags: SalvageFlags): Promise<void> {
  const { finishSalvage } = await import('../../backup/salvage/finish.ts')
  const store = await openStore(flags.store)
  const archive = flags.archive === undefined ? undefined : await openStore(flags.archive)
  // A bucket's URL keeps its options, and a folder's path becomes absolute.
  const named = archive && { store: archive, url: archive.url.startsWith('s3:') ? flags.archive! : archive.url }
  const finished = await finishSalvage(store, flags.cluster, printWarning, undefined, flags.skipInterrupted, named)
    .finally(() => {
      store.close()
      archive?.close()
    })
  const { manifest, avoidable, ...choices } = finished
  const { id, clusterId, metadata, securityMode, losses } = manifest
  const bytes = bytesOf(manifest)
  if (flags.json === true) printJson({ id, clusterId, bytes, uploadedBytes: metadata.bytes, ...choices, losses })
  else {
    printChoices(finished)
    printLine(`made backup ${id} of cluster ${clusterId}: ${formatBytes(bytes)}`)
    const security = securityMode === 'on' ? ' --security on' : ''
    printLine(`start empty brokers with: --restore-from ${storeWord(flags)} --restore-backup ${id}${security}`)
  }
  noteArchived(manifest)
  if (avoidable === undefined) return
  throw new CliError(`${avoidable}, and use backup ${id} only if that folder is gone`, exitCode.damaged)
}

/** Partitions with one topic and source share a row. The losses come last, where a long table cannot hide them. */
function printChoices ({ manifest, sources, metadata, partitions }: Finished): void {
  for (const source of sources) {
    const time = new Date(source.createdMs).toISOString().slice(0, 16).replace('T', ' ')
    printLine(`${nameOf(source)}: ${source.kind === 'backup' ? 'made' : 'salvaged'} ${time} UTC`)
  }
  const archived = new Set(manifest.partitions.filter(({ history }) => history !== undefined).map(logOf))
  const sourceOf = (choice: Choice): string => {
    if (choice.source !== null) return nameOf(choice.source)
    return archived.has(logOf(choice)) ? 'the archive' : 'nowhere'
  }
  const table = new Table(['topic', 'partitions', 'taken from'])
  table.push([metadata.topic, '', sourceOf(metadata)])
  for (const alike of Map.groupBy(partitions, choice => `${choice.topic} ${sourceOf(choice)}`).values()) {
    table.push([alike[0]!.topic, asRanges(alike.map(({ partition }) => partition)), sourceOf(alike[0]!)])
  }
  console.log(table.toString())
  describeLosses(manifest.losses).forEach(printLine)
  printLine('writes that reached only the lost brokers are missing, and cannot be listed')
}
