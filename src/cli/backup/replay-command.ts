/** Implements `ringmq backup replay`, which brings one topic of a backup into a running cluster. */
import { Archives } from '../../backup/archives.ts'
import { BackupError } from '../../store/backup-error.ts'
import { readManifest } from '../../backup/catalog.ts'
import { allLogs, describeLosses, metadataLog } from '../../backup/losses.ts'
import { startOf, TopicReplay } from '../../backup/replay/replay.ts'
import { openStore } from '../../store/open-store.ts'
import type { Store } from '../../store/store.ts'
import { BrokerError, isDenial } from '../../client/errors/broker-error.ts'
import { metadata } from '../../protocol/apis/metadata.ts'
import { placeOf, requireTopic, type Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { CliError, describeFailure } from '../failure.ts'
import { printNote, printResult } from '../terminal/output.ts'
import { showProgress } from '../terminal/progress.ts'
import { onStopSignal } from '../terminal/stop-signal.ts'
import { plural } from '../terminal/table.ts'
import type { StoreFlags } from './store-commands.ts'

export interface ReplayFlags extends StoreFlags {
  readonly as?: string
  readonly archive?: string
}

export async function replayTopic (session: Session, flags: ReplayFlags, [id]: readonly string[]): Promise<void> {
  const target = flags.as ?? requireTopic(session.config)
  const store = await openStore(flags.store)
  const archives = new Archives(openStore)
  try {
    await replayInto(target, store, archives, id, session, flags)
  } catch (error) {
    if (error instanceof BackupError && error.problem === 'damaged') {
      printNote('note: "backup repair" makes a backup from the intact parts, which you can then replay')
    }
    // The broker's errors concern the new topic, and not the one that --topic names.
    const { text, code } = describeFailure(error, { ...placeOf(session.config), topic: target })
    if (error instanceof BrokerError && isDenial(error)) {
      const rights = 'Create, Write, DescribeConfigs and AlterConfigs'
      throw new CliError(`a replay needs the rights ${rights} on topic ${target}, and this user lacks some`, code)
    }
    throw new CliError(text, code)
  } finally {
    store.close()
    archives.close()
  }
}

async function replayInto (
  target: string,
  store: Store,
  archives: Archives,
  id: string | undefined,
  { cluster, config }: Session,
  flags: ReplayFlags
): Promise<void> {
  const name = requireTopic(config)
  if ((await cluster.existingTopics([target])).length > 0) {
    throw new BackupError('rejected', `topic ${target} exists already; choose another name with --as`)
  }
  const { backupOfPredecessor, newestBackupWith, storedTopic } = await import('../../recovery/salvage/stored-topic.ts')
  const { clusterId } = await (await cluster.any()).request(metadata, 12, { topics: [], allowAutoTopicCreation: false })
  const stored = id === undefined
    ? await newestBackupWith(store, name, clusterId ?? '')
    : await readManifest(store, id)
  const { withOutcomes } = await import('../../recovery/outcomes/decide-outcomes.ts')
  const manifest = await withOutcomes(store, stored)
  const topic = await storedTopic(store, manifest, name)
  if (manifest.clusterId !== clusterId) printNote(`note: the backup is of another cluster, ${manifest.clusterId}`)
  const earlier = id === undefined ? await backupOfPredecessor(store, manifest, name) : undefined
  if (earlier !== undefined) {
    printNote(`note: ${name} was deleted and created again; for the earlier topic, replay backup ${earlier}`)
  }

  if (flags.archive !== undefined) await archives.get(flags.archive)
  const remedy = 'give the place of that archive with --archive, or an empty folder if it is lost'
  const originals = (recorded: string | undefined) => archives.ifPresent(flags.archive ?? recorded, remedy)
  const replay = new TopicReplay({ store, clusterId: manifest.clusterId, archives: originals }, topic, cluster, target)
  const offsets = topic.copies.reduce((sum, copy) => sum + copy.end - startOf(copy), 0)
  let progress: Awaited<ReturnType<typeof showProgress>>
  const giveUp = (): void => {
    progress?.stop()
    printNote(`${target} is incomplete; before you try again, run: ${commandLine(`topic delete ${target}`, config)}`)
  }
  const release = onStopSignal(code => {
    giveUp()
    process.exit(code)
  })
  await replay.create(text => printNote(`warning: ${text}`)).catch((error: unknown) => {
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
  const losses = (manifest.losses ?? []).filter(loss => [name, metadataLog.topic, allLogs.topic].includes(loss.topic))
    .filter(({ kind }) => kind !== 'history').concat(replay.losses)
  for (const line of describeLosses(losses)) printNote(line)
  const result = { id: manifest.id, topic: target, partitions: topic.partitionCount, messages, losses }
  printResult(flags, `replayed ${plural(messages, 'message')} from backup ${manifest.id} into ${target}`, result)
  printNote(`note: ${target} keeps all messages until you set its retention.ms or retention.bytes`)
  printNote("note: waiting delayed messages, schedules and the groups' offsets are not replayed")
}
