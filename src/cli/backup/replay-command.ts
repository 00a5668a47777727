/** Implements `ringmq backup replay`, which brings one topic of a backup or an archive into a running cluster. */
import { Archives } from '../../backup/archives.ts'
import { BackupError, SeveralCauses } from '../../storage/objects/backup-error.ts'
import { readManifest } from '../../backup/catalog.ts'
import { topicsInArchive } from '../../backup/history.ts'
import type { HistorySources } from '../../backup/history-reader.ts'
import { allLogs, describeLosses, type Loss, metadataLog } from '../../backup/losses.ts'
import { startOf, type StoredTopic, TopicReplay } from '../../backup/replay/replay.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { Store } from '../../storage/objects/store.ts'
import { BrokerError, isDenial } from '../../client/errors/broker-error.ts'
import { metadata } from '../../protocol/apis/metadata.ts'
import { placeOf, requireTopic, type Session } from '../client-session.ts'
import { hasCleanupPolicy } from '../../config/topic-config.ts'
import { commandLine, shellWord, type TargetFlags } from '../command-line.ts'
import { CliError, describeFailure, usageError } from '../failure.ts'
import { requireRight } from '../rights-check.ts'
import { printNote, printResult, printWarning } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { onStopSignal } from '../terminal/stop-signal.ts'
import { plural } from '../terminal/table.ts'
import type { StoreFlags } from './store-commands.ts'
import { noteRepair } from './store-commands.ts'

export interface ReplayFlags extends Partial<StoreFlags> {
  readonly as?: string
  readonly archive?: string
  readonly withoutDeleted?: boolean
}

/** A topic in a backup or an archive. */
interface Original {
  readonly id: string
  /** Names the source in the result. */
  readonly from: string
  readonly sources: HistorySources
  readonly topic: StoredTopic
  readonly losses: readonly Loss[]
}

export async function replayTopic (session: Session, flags: ReplayFlags, [id]: readonly string[]): Promise<void> {
  const url = flags.store ?? flags.archive
  if (url === undefined) throw usageError('name the backups with --store, or an archive with --archive')
  const hasBackup = flags.store !== undefined
  if (hasBackup && flags.withoutDeleted === true) {
    throw usageError('--without-deleted applies only to a replay from the archive, without --store')
  }
  const target = flags.as ?? requireTopic(session.config)
  const store = await openStore(url)
  const archives = new Archives(openStore)
  try {
    if ((await session.cluster.existingTopics([target])).length > 0) {
      const advice = 'If a producer has created it again, see docs/operations/replay.md'
      throw new BackupError('rejected', `topic ${target} exists already; choose another name with --as. ${advice}`)
    }
    for (const right of ['Write', 'AlterConfigs'] as const) await requireRight(session.cluster, right, target)
    const original = hasBackup
      ? await inBackup(store, archives, id, session, flags)
      : await inArchive(store, id, session, flags)
    await replayInto(target, original, session, flags)
  } catch (error) {
    if (hasBackup && error instanceof BackupError && error.problem === 'damaged') {
      noteRepair(id, { store: url })
    }
    if (error instanceof SeveralCauses) throw error
    // The broker's errors concern the new topic, and not the one that --topic names.
    const { text, code } = describeFailure(error, { ...placeOf(session.config), topic: target })
    if (error instanceof BrokerError && isDenial(error)) {
      const rights = 'Create, Write, DescribeConfigs and AlterConfigs'
      throw new CliError(
        `a replay needs the rights ${rights} on topic ${target}, and this user lacks ${
          error.missingRight?.operation ?? 'some'
        }`,
        code
      )
    }
    throw new CliError(text, code)
  } finally {
    store.close()
    archives.close()
  }
}

async function clusterIdOf (cluster: Session['cluster']): Promise<string> {
  const { clusterId } = await (await cluster.any()).request(metadata, 12, { topics: [], allowAutoTopicCreation: false })
  return clusterId ?? ''
}

async function inArchive (
  store: Store,
  id: string | undefined,
  { cluster, config }: Session,
  flags: ReplayFlags
): Promise<Original> {
  const { asStoredTopic, findArchivedTopic, idOf } = await import('../../backup/salvage/archived-topics.ts')
  const clusterId = await clusterIdOf(cluster)
  const found = await findArchivedTopic(store, id ?? requireTopic(config), id, printWarning, clusterId)
  if (found.clusterId !== clusterId) printNote(`note: the archived topic is of another cluster, ${found.clusterId}`)
  const skipsDeleted = flags.withoutDeleted === true
  const { topic, losses, hasDeleted } = await asStoredTopic(store, found, skipsDeleted, printWarning)
  if (hasDeleted) {
    printNote(`note: this ${skipsDeleted ? 'leaves out' : 'includes'} messages that had expired or been deleted`)
  }
  if (found.described === undefined) {
    printWarning("the archive has no note of this topic's settings and deletions, nor of any further, empty partitions")
  }
  async function* archives () {
    yield store
  }
  return {
    id: idOf(found),
    from: 'the archive',
    sources: { store, clusterId: found.clusterId, archives, lacksBackup: true },
    topic,
    losses
  }
}

async function inBackup (
  store: Store,
  archives: Archives,
  id: string | undefined,
  { cluster, config }: Session,
  flags: ReplayFlags
): Promise<Original> {
  const name = requireTopic(config)
  const { backupOfPredecessor, newestBackupWith, storedTopic } = await import('../../backup/salvage/stored-topic.ts')
  const clusterId = await clusterIdOf(cluster)
  const stored = id === undefined
    ? await newestBackupWith(store, name, clusterId)
    : await readManifest(store, id)
  const { withOutcomes } = await import('../../backup/outcomes/decide-outcomes.ts')
  const manifest = await withOutcomes(store, stored)
  const topic = await storedTopic(store, manifest, name)
  if (manifest.clusterId !== clusterId) printNote(`note: the backup is of another cluster, ${manifest.clusterId}`)
  const earlier = id === undefined ? await backupOfPredecessor(store, manifest, name) : undefined
  if (earlier !== undefined) {
    printNote(`note: ${name} was deleted and created again; for the earlier topic, replay backup ${earlier}`)
  }

  if (flags.archive !== undefined) await archives.get(flags.archive)
  const remedy = 'give the place of that archive with --archive, or an empty folder if it is lost'
  const copies = topic.copies.map(({ history, ...copy }) => ({
    ...copy,
    history: history && { ...history, store: flags.archive ?? history.store }
  }))
  for (const [url, alike] of Map.groupBy(copies, ({ history }) => history?.store)) {
    if (topicsInArchive(alike).length === 0) continue
    const lack = `backup ${manifest.id} has left history of ${name} in an archive`
    if (url === undefined) throw new BackupError('usage', `${lack} that it does not name; ${remedy}`)
    if ((await archives.ifPresent(url, remedy).next()).done === true) {
      printWarning(`${lack}, but ${url} does not exist; ${remedy}`)
    }
  }
  const sources: HistorySources = {
    store,
    clusterId: manifest.clusterId,
    archives: url => archives.ifPresent(url, remedy)
  }
  const losses = (manifest.losses ?? [])
    .filter(({ kind, topic }) => kind !== 'history' && [name, metadataLog.topic, allLogs.topic].includes(topic))
  return { id: manifest.id, from: `backup ${manifest.id}`, sources, topic: { ...topic, copies }, losses }
}

async function replayInto (
  target: string,
  original: Original,
  { cluster, config }: Session,
  flags: ReplayFlags
): Promise<void> {
  const { id, from, sources, topic } = original
  const replay = new TopicReplay(sources, topic, cluster, target)
  const offsets = topic.copies.reduce((sum, copy) => sum + copy.end - startOf(copy), 0)
  let progress: Awaited<ReturnType<typeof showProgress>>
  const giveUp = (): void => {
    progress?.stop()
    printNote(
      `${target} is incomplete; before you try again, run: ${
        commandLine(`topic delete ${shellWord(target, '--topic')}`, config)
      }`
    )
  }
  const release = onStopSignal(code => {
    giveUp()
    process.exit(code)
  })
  await replay.create(printWarning).catch((error: unknown) => {
    release()
    throw error
  })
  try {
    progress = await showProgress('replaying {bar} {percentage}%  {eta_formatted} left', offsets)
    await replay.produce(passed => progress?.update(passed))
    await replay.configure()
  } catch (error) {
    giveUp()
    throw error
  } finally {
    release()
  }
  progress?.update(offsets)
  progress?.stop()
  const { messages } = replay
  const losses = [...original.losses, ...replay.losses]
  for (const line of describeLosses(losses)) printNote(line)
  const result = { id, topic: target, partitions: topic.partitionCount, messages, losses }
  printResult(flags, `replayed ${plural(messages, 'message')} from ${from} into ${target}`, result)
  if (hasCleanupPolicy(topic.config, 'delete')) noteRetention(target, topic.config, flags, config)
  printNote("note: waiting delayed messages, schedules and the groups' offsets are not replayed")
}

function noteRetention (
  target: string,
  original: StoredTopic['config'],
  flags: ReplayFlags,
  config: TargetFlags
): void {
  const limits = ['retention.ms', 'retention.bytes']
  const retention = limits.map(name => `--set ${name}=${name in original ? shellWord(original[name]!) : ''}`)
  // The original may itself come from a replay, and then it has no retention to restore.
  const keptAll = limits.every(name => original[name] === '-1')
  printNote(
    `note: ${target} keeps all messages until you set its retention.ms or retention.bytes` +
      (flags.store === undefined || keptAll
        ? ''
        : `; to restore the original's: ${
          commandLine(`topic alter ${shellWord(target, '--topic')} ${retention.join(' ')}`, config)
        }`)
  )
}
