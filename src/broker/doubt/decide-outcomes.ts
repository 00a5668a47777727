/**
 * Decides what a repaired or salvaged backup leaves open: the transactions that lack their markers, and the pending
 * messages that may have ended. It only reads the store. See docs/internals/lost-outcomes.md.
 */
import type { MetadataState } from '../../actors/controller/metadata/state.ts'
import { GroupTable } from '../../actors/groups/group-table.ts'
import { TransactionTable } from '../../actors/transactions/transaction-table.ts'
import { forEach } from '../../backup/copy/concurrency.ts'
import { type Loss, metadataLog } from '../../backup/losses.ts'
import { isCut, type Manifest, type Outcomes } from '../../backup/manifest.ts'
import { getObject } from '../../backup/objects.ts'
import type { Store } from '../../backup/stores/store.ts'
import { groupOf } from '../../base/ids.ts'
import { groupsTopic, heldBy, jobsTopic, transactionsTopic } from '../../domain/internal-topics.ts'
import { LogEntries } from '../../replica/log-entries.ts'
import { metadataEntries } from '../salvage/stored-states.ts'
import { BrokenRuns, type Coordinated } from './broken-runs.ts'
import { DamagedLog } from './damaged-log.ts'
import { Inquiry } from './inquiry.ts'
import { judgeWaitingRows } from './waiting-rows.ts'

/** How many logs are searched at once. Each holds one chunk in memory. */
const concurrency = 4

/** Decides the outcomes of a backup that a version before 0.4.0 has repaired or salvaged. Others need nothing. */
export async function withOutcomes (store: Store, manifest: Manifest): Promise<Manifest> {
  return manifest.origin === 'cluster' || manifest.outcomes !== undefined
    ? manifest
    : await decideOutcomes(store, manifest)
}

/** Returns the manifest with its `outcomes`, and with a loss for each doubt. Earlier decisions are replaced. */
export async function decideOutcomes (store: Store, manifest: Manifest): Promise<Manifest> {
  const metadata = metadataEntries(await getObject(store, manifest.metadata)).machine.state
  const logs = logsOf(store, manifest, metadata)
  const holding = (holds: string | undefined): DamagedLog[] =>
    logs.filter(({ copy }) => heldBy(metadata.topics.get(copy.topicId)!) === holds)
  const coordinated = await readCoordinators(holding(transactionsTopic.holds))
  const staged = await Array.fromAsync(holding(groupsTopic.holds), findStaged)
  const mayTransact = metadata.topicByName(transactionsTopic.name) !== undefined || !hasWholeMetadata(manifest)
  const partitions: BrokenRuns[] = []
  const searched = holding(undefined).filter(log => mayTransact || log.isDamaged)
  await forEach([...searched.entries()], concurrency, async ([index, log]) => {
    partitions[index] = await BrokenRuns.find(log)
  })
  await inquire(staged.flatMap(({ open }) => open.map(({ inquiry }) => inquiry)), partitions, coordinated)

  const outcomes: Record<string, Outcomes> = {}
  const losses = (manifest.losses ?? []).filter(({ kind }) => kind !== 'transaction' && kind !== 'pending')
  const note = ({ copy }: DamagedLog, decided: Outcomes, doubts: readonly Loss[]): void => {
    if (Object.values(decided).flat().length > 0) outcomes[groupOf(copy.topicId, copy.partition)] = decided
    for (const doubt of doubts) losses.push(doubt)
  }
  const noteWaiting = async (log: DamagedLog, decided: Outcomes, holdsJobs: boolean): Promise<void> => {
    if (!log.isDamaged) return
    const { ended, losses } = await judgeWaitingRows(log, decided, holdsJobs)
    note(log, { ...decided, ended }, losses)
  }
  const nameOf = (producerId: number): string =>
    `producer ${JSON.stringify(coordinated.get(producerId)?.row.id ?? producerId)}`
  for (const runs of partitions) {
    const { outcomes, losses } = runs.decide(nameOf)
    note(runs.log, outcomes, losses)
    if (runs.hasPendingMessages) await noteWaiting(runs.log, outcomes, false)
  }
  for (const log of holding(jobsTopic.holds)) await noteWaiting(log, { committed: [] }, true)
  for (const { log, open } of staged) {
    const committed = open.filter(({ inquiry }) => inquiry.isCommit === true).map(({ inquiry }) => inquiry.producerId)
    const doubts = open.filter(({ inquiry }) => inquiry.isCommit === undefined).map(({ inquiry, groups }) =>
      `the end of a transaction of ${nameOf(inquiry.producerId)}, which is possibly split: ` +
      `its offsets for ${groups.map(group => `group ${JSON.stringify(group)}`).join(' and ')} are discarded`
    )
    note(log, { committed }, doubts.map(text => log.loss({ kind: 'transaction', text })))
  }
  return { ...manifest, outcomes, losses }
}

const hasWholeMetadata = ({ losses }: Manifest): boolean =>
  losses?.every(({ topic }) => topic !== metadataLog.topic) === true

function logsOf (store: Store, manifest: Manifest, { topics }: MetadataState): DamagedLog[] {
  const members = new Set(topics.values().flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)))
  const endsTogether = isCut(manifest) || (members.size === 1 && hasWholeMetadata(manifest))
  const losses = Map.groupBy(manifest.losses ?? [], ({ topic, partition }) => `${topic} ${partition}`)
  return manifest.partitions.filter(({ topicId }) => topics.has(topicId)).map(copy => {
    const isCompacted = copy.cleanEnd > 0 || /compact/.test(topics.get(copy.topicId)!.config['cleanup.policy'] ?? '')
    return new DamagedLog({
      store,
      copy,
      losses: losses.get(`${copy.topic} ${copy.partition}`) ?? [],
      distrustsGaps: manifest.losses === undefined && !isCompacted,
      endsTogether
    })
  })
}

/** Returns the newest transaction of each producer. */
async function readCoordinators (logs: readonly DamagedLog[]): Promise<Map<number, Coordinated>> {
  const coordinated = new Map<number, Coordinated>()
  for (const log of logs) {
    const table = new TransactionTable()
    await log.load(new LogEntries(table))
    for (const row of table.rows.values()) if (row.writer !== null) coordinated.set(row.writer.producerId, { row, log })
  }
  return coordinated
}

interface Staged {
  readonly log: DamagedLog
  readonly open: ReadonlyArray<{ readonly inquiry: Inquiry, readonly groups: readonly string[] }>
}

/** Finds the transactions whose offsets wait in a group coordinator. */
async function findStaged (log: DamagedLog): Promise<Staged> {
  const table = new GroupTable()
  await log.load(new LogEntries(table))
  const open = table.staged.save()[0].map(([producerId, epoch, number, , groups]) => ({
    inquiry: new Inquiry({ producerId, epoch }, number, number),
    groups
  }))
  return { log, open }
}

/** Consults the coordinators, and then the markers for what no current coordinator has settled. */
async function inquire (
  staged: readonly Inquiry[],
  partitions: readonly BrokenRuns[],
  coordinated: ReadonlyMap<number, Coordinated>
): Promise<void> {
  const unsettled: Inquiry[] = []
  for (const runs of partitions) runs.compare(coordinated)
  for (const inquiry of [...staged, ...partitions.flatMap(({ inquiries }) => inquiries)]) {
    const known = coordinated.get(inquiry.producerId)
    if (known !== undefined) inquiry.addRow(known.row, known.log.isCurrent)
    if (known?.log.isCurrent !== true || inquiry.isCommit === undefined) unsettled.push(inquiry)
  }
  const byProducer = Map.groupBy(unsettled, ({ producerId }) => producerId)
  // The order decides which outcomes a full inquiry keeps, and all founders of a restore must decide alike.
  for (const runs of partitions) await runs.testify(byProducer)
}
