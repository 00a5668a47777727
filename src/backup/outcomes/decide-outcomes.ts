/**
 * Decides what a repaired or salvaged backup leaves open: the transactions that lack their markers, and the pending
 * messages that may have ended. It only reads the store. See docs/internals/backup.md.
 */
import type { MetadataState } from '../../actors/controller/metadata/state.ts'
import { GroupTable } from '../../actors/coordinator/groups/group-table.ts'
import type { ListedBackup } from '../../backup/catalog.ts'
import { forEach } from '../../base/overlap.ts'
import { derivedKinds, logOf, type Loss, metadataLog } from '../../backup/losses.ts'
import { isCut, isOriginal, type Manifest, type Outcomes } from '../../backup/manifest.ts'
import { getObject } from '../../storage/objects/objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { groupOf } from '../../base/ids.ts'
import { groupsTopic, heldBy, jobsTopic, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { LogEntries } from '../../replication/replica/log-entries.ts'
import { metadataEntries } from '../salvage/stored-states.ts'
import { BrokenRuns, type Coordinated } from './broken-runs.ts'
import { narrowByEarlierCuts, readCoordinator } from './coordinators.ts'
import { DamagedLog } from './damaged-log.ts'
import { OutcomeSearch } from './outcome-search.ts'
import { checkWaitingSlots } from './waiting-slots.ts'
import { withInherited } from '../../config/cluster-defaults.ts'
import { hasCleanupPolicy } from '../../config/topic-config.ts'

/** How many logs are searched at once. Each holds one chunk in memory. */
const concurrency = 4

/**
 * Decides the outcomes of a backup that a version before 0.4.0 has repaired or salvaged. It consults no other backup,
 * because all founders of a restore must decide alike, whatever is pruned meanwhile.
 */
export async function withOutcomes (store: Store, manifest: Manifest): Promise<Manifest> {
  return isOriginal(manifest) || manifest.outcomes !== undefined
    ? manifest
    : await decideOutcomes(store, manifest, [])
}

/**
 * Returns the manifest with its `outcomes`, and a loss for each that stays unknown. Earlier decisions are replaced.
 * @param backups  the cluster's backups, oldest first
 */
export async function decideOutcomes (
  store: Store,
  manifest: Manifest,
  backups: readonly ListedBackup[]
): Promise<Manifest> {
  const metadata = metadataEntries(await getObject(store, manifest.metadata)).machine.state
  const logs = logsOf(store, manifest, metadata)
  const holding = (holds: string | undefined): DamagedLog[] =>
    logs.filter(({ copy }) => heldBy(metadata.topics.get(copy.topicId)!) === holds)
  const coordinated = await readCoordinators(store, holding(transactionsTopic.holds))
  const staged = await Array.fromAsync(holding(groupsTopic.holds), findStaged)
  const mayTransact = metadata.topicByName(transactionsTopic.name) !== undefined || !hasWholeMetadata(manifest)
  const partitions: BrokenRuns[] = []
  const searched = holding(undefined).filter(log => mayTransact || log.isDamaged)
  await forEach([...searched.entries()], concurrency, async ([index, log]) => {
    partitions[index] = await BrokenRuns.find(log)
  })
  const stagedSearches = staged.flatMap(({ open }) => open.map(({ search }) => search))
  const unsettled = narrowByCoordinators(stagedSearches, partitions, coordinated)
  await narrowByEarlierCuts(store, backups, partitions)
  const lostParts = partitions.flatMap(runs => runs.lostParts ?? [])
  // The order decides which outcomes a full search keeps, so the logs are read in turn.
  for (const runs of partitions) await runs.readMarkers(unsettled, lostParts)

  const outcomes: Record<string, Outcomes> = {}
  const losses = (manifest.losses ?? []).filter(({ kind }) => !derivedKinds.includes(kind))
  losses.push(...lostGroupSettings(losses))
  const note = ({ copy }: DamagedLog, decided: Outcomes, own: readonly Loss[]): void => {
    if (Object.values(decided).flat().length > 0) outcomes[groupOf(copy.topicId, copy.partition)] = decided
    for (const loss of own) losses.push(loss)
  }
  const noteWaiting = async (log: DamagedLog, decided: Outcomes, holdsJobs: boolean): Promise<void> => {
    if (!log.isDamaged) return
    const { ended, losses } = await checkWaitingSlots(log, decided, holdsJobs)
    note(log, { ...decided, ended }, losses)
  }
  const nameOf = (producerId: number): string =>
    `producer ${JSON.stringify(coordinated.get(producerId)?.metadata.id ?? producerId)}`
  for (const runs of partitions) {
    const { outcomes, losses } = runs.decide(nameOf)
    note(runs.log, outcomes, [...losses, ...runs.listSplit(nameOf)])
    if (runs.hasPendingMessages) await noteWaiting(runs.log, outcomes, false)
  }
  if (coordinated.size > 0 || partitions.some(({ hasMarkers }) => hasMarkers)) {
    for (const parts of lostParts) losses.push(...parts.list(nameOf))
  }
  for (const log of holding(jobsTopic.holds)) await noteWaiting(log, { committed: [] }, true)
  for (const { log, open } of staged) {
    const committed = open.filter(({ search }) => search.isCommit === true).map(({ search }) => search.producerId)
    const unknown = open.filter(({ search }) => search.isCommit === undefined).map(({ search, groups }) =>
      `the end of a transaction of ${nameOf(search.producerId)}, which is possibly split: ` +
      `its offsets for ${groups.map(group => `group ${JSON.stringify(group)}`).join(' and ')} are discarded`
    )
    note(log, { committed }, unknown.map(text => log.loss({ kind: 'transaction', text })))
  }
  return { ...manifest, outcomes, losses }
}

const hasWholeMetadata = ({ losses }: Manifest): boolean =>
  losses?.every(({ topic }) => topic !== metadataLog.topic) === true

function logsOf (store: Store, manifest: Manifest, { topics, brokerConfigs }: MetadataState): DamagedLog[] {
  const members = new Set(topics.values().flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)))
  const endsTogether = isCut(manifest) || (members.size === 1 && hasWholeMetadata(manifest))
  const losses = Map.groupBy(manifest.losses ?? [], logOf)
  return manifest.partitions.filter(({ topicId }) => topics.has(topicId)).map(copy => {
    const config = withInherited(topics.get(copy.topicId)!.config, { brokerConfigs })
    const isCompacted = copy.cleanEnd > 0 || hasCleanupPolicy(config, 'compact')
    return new DamagedLog({
      store,
      copy,
      losses: losses.get(logOf(copy)) ?? [],
      distrustsGaps: manifest.losses === undefined && !isCompacted,
      endsTogether
    })
  })
}

async function readCoordinators (store: Store, logs: readonly DamagedLog[]): Promise<Map<number, Coordinated>> {
  const coordinated = new Map<number, Coordinated>()
  for (const log of logs) {
    for (const [producerId, metadata] of await readCoordinator(store, log.copy)) {
      coordinated.set(producerId, { metadata, log })
    }
  }
  return coordinated
}

interface Staged {
  readonly log: DamagedLog
  readonly open: ReadonlyArray<{ readonly search: OutcomeSearch, readonly groups: readonly string[] }>
}

/** Finds the transactions whose offsets wait in a group coordinator. */
async function findStaged (log: DamagedLog): Promise<Staged> {
  const table = new GroupTable()
  await log.load(new LogEntries(table))
  const open = table.staged.save()[0].map(([producerId, epoch, number, , groups]) => ({
    search: new OutcomeSearch({ producerId, epoch }, number, number),
    groups
  }))
  return { log, open }
}

/** Returns the searches that no current coordinator has settled, by producer id. */
function narrowByCoordinators (
  staged: readonly OutcomeSearch[],
  partitions: readonly BrokenRuns[],
  coordinated: ReadonlyMap<number, Coordinated>
): Map<number, OutcomeSearch[]> {
  const unsettled: OutcomeSearch[] = []
  for (const runs of partitions) runs.narrowByCoordinators(coordinated)
  for (const search of [...staged, ...partitions.flatMap(({ searches }) => searches)]) {
    const known = coordinated.get(search.producerId)
    if (known !== undefined) search.addMetadata(known.metadata, known.log.isCurrent)
    if (known?.log.isCurrent !== true || search.isCommit === undefined) unsettled.push(search)
  }
  return Map.groupBy(unsettled, ({ producerId }) => producerId)
}

/** The name `__consumer_offsets` does not tell an operator that a share group has also lost its order. */
function lostGroupSettings (losses: readonly Loss[]): Loss[] {
  const damaged = Map.groupBy(losses.filter(({ topic }) => topic === groupsTopic.name), ({ partition }) => partition)
  return Array.from(damaged, ([partition, own]) => ({
    kind: 'settings',
    topic: groupsTopic.name,
    partition,
    text: `${own.some(({ kind }) => kind === 'partition') ? 'all' : 'the newest'} settings of the groups there, ` +
      'such as order by key; set them again before their consumers start'
  }))
}
