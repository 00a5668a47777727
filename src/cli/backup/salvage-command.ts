/** Implements `ringmq backup salvage`, which makes a backup from the data folders of stopped brokers. */
import { asRanges } from '../../backup/losses.ts'
import { bytesOf } from '../../backup/objects.ts'
import { openStore } from '../../backup/stores/open-store.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { Choice, Finished, Source } from '../../broker/salvage/finish.ts'
import { keyOf, type SalvagedLog } from '../../broker/salvage/inventory.ts'
import type { Survivor } from '../../broker/salvage/survivor.ts'
import { expandHome } from '../../config/home-path.ts'
import { commandLine } from '../command-line.ts'
import { CliError, exitCode } from '../failure.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { plural, Table } from '../terminal/table.ts'
import type { StoreFlags } from './store-commands.ts'

export interface SalvageFlags extends StoreFlags {
  readonly dataDir?: string
  readonly finish?: boolean
  readonly cluster?: string
}

const warn = (text: string): void => printNote(`warning: ${text}`)

export async function salvage (flags: SalvageFlags): Promise<void> {
  if (flags.finish === true && flags.dataDir === undefined) return await finish(flags)
  if (flags.dataDir !== undefined && flags.finish !== true && flags.cluster === undefined) {
    const { Survivor } = await import('../../broker/salvage/survivor.ts')
    const survivor = await Survivor.open(expandHome(flags.dataDir))
    return await upload(survivor, flags).finally(() => survivor.close())
  }
  throw new CliError(
    'run the salvage with --data-dir for each survivor, and then once with --finish, which alone takes --cluster',
    exitCode.usage
  )
}

async function upload (survivor: Survivor, flags: SalvageFlags): Promise<void> {
  const { uploadSurvivor } = await import('../../broker/salvage/upload.ts')
  const count = (await survivor.listPartitions()).length
  const store = await openStore(flags.store, { create: true })
  const progress = await showProgress('salvaging {bar} {value} of {total} partitions, {size}', count, { size: '' })
  const onProgress = (done: number, bytes: number): void => progress?.update(done, { size: formatBytes(bytes) })
  const { inventory, uploadedBytes } = await uploadSurvivor(survivor, store, onProgress).finally(() => {
    progress?.stop()
    store.close()
  })
  const { broker, clusterId, metadata, partitions } = inventory
  for (const damage of damageOf(metadata)) warn(`the metadata: ${damage}`)
  for (const { copy, ...log } of partitions) {
    const name = copy.topic === '' ? keyOf(copy) : `${copy.topic} partition ${copy.partition}`
    for (const damage of damageOf(log)) warn(`${name}: ${damage}`)
  }
  if (flags.json === true) return printJson({ broker, clusterId, partitions: count, uploadedBytes })
  printLine(
    `salvaged ${broker} of cluster ${clusterId}: ${plural(count, 'partition')}, ${formatBytes(uploadedBytes)} uploaded`
  )
  printLine(`after the last survivor, run: ${commandLine(`backup salvage --finish --store ${flags.store}`)}`)
}

async function finish (flags: SalvageFlags): Promise<void> {
  const { finishSalvage } = await import('../../broker/salvage/finish.ts')
  const store = await openStore(flags.store)
  const finished = await finishSalvage(store, flags.cluster, warn).finally(() => store.close())
  const { manifest, ...choices } = finished
  const { id, clusterId, metadata, securityMode } = manifest
  const bytes = bytesOf(manifest)
  if (flags.json === true) return printJson({ id, clusterId, bytes, uploadedBytes: metadata.bytes, ...choices })
  printChoices(finished)
  printLine(`made backup ${id} of cluster ${clusterId}: ${formatBytes(bytes)}`)
  const security = securityMode === 'on' ? ' --security on' : ''
  printLine(`start empty brokers with: --restore-from ${flags.store} --restore-backup ${id}${security}`)
}

/** Partitions of a topic that fared alike share a row. The losses come last, where a long table cannot hide them. */
function printChoices ({ sources, metadata, partitions }: Finished): void {
  for (const source of sources) {
    const time = new Date(source.createdMs).toISOString().slice(0, 16).replace('T', ' ')
    printLine(`${nameOf(source)}: ${source.kind === 'backup' ? 'made' : 'salvaged'} ${time} UTC`)
  }
  const table = new Table(['topic', 'partitions', 'taken from'])
  table.push(['(metadata)', '', nameOf(metadata.source)])
  const losses = lossesOf(metadata).map(loss => `the metadata (topics, users and ACLs): ${loss}`)
  const rows = Map.groupBy(partitions, choice => [choice.topic, nameOf(choice.source), ...lossesOf(choice)].join())
  for (const alike of rows.values()) {
    const [first, numbers] = [alike[0]!, asRanges(alike.map(({ partition }) => partition))]
    table.push([first.topic, numbers, nameOf(first.source)])
    const name = `${first.topic} ${alike.length === 1 ? 'partition' : 'partitions'} ${numbers}`
    losses.push(...lossesOf(first).map(loss => `${name}: ${loss}`))
  }
  console.log(table.toString())
  for (const loss of losses) printLine(`LOST  ${loss}`)
  printLine('writes that reached only the lost brokers are missing, and cannot be listed')
}

const nameOf = (source: Source | null): string => source === null ? 'nowhere' : `${source.kind} ${source.name}`

function lossesOf (choice: Choice): string[] {
  if (choice.source === null) return ['everything, because no survivor or backup has a copy']
  return choice.source.kind === 'backup' ? ['everything written after the backup'] : damageOf(choice)
}

function damageOf ({ lost, doubt }: Omit<SalvagedLog, 'copy'>): string[] {
  return [
    ...lost.map(({ start, end }) => `offsets ${start} to ${end - 1} are damaged`),
    ...doubt === undefined ? [] : [`the newest writes may be missing, because ${doubt}`]
  ]
}
