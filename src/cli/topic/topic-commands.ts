/** Implements `topic create`, `alter`, `list`, `describe` and `delete`. */
import { CliError, exitCode } from '../failure.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { fewestReplicas } from '../../protocol/domain/placement/risks.ts'
import { leadingBroker } from '../../protocol/domain/thread-node.ts'
import { tieringSetting } from '../../config/tiering.ts'
import { topicSettings } from '../../config/topic-config.ts'
import { BrokerError, ignoreDenial } from '../../client/errors/broker-error.ts'
import { type ClientFlags, noteDoubt, requireTopic, type Session } from '../client-session.ts'
import { printJson, printLine, printNote, printResult, printWarning } from '../terminal/output.ts'
import { plural, Table, tableText } from '../terminal/table.ts'
import { commandLine, shellWord } from '../command-line.ts'
import { partitionSizes, sizeAsText, topicSize } from '../disk-sizes.ts'
import { hasPolicy, warnOfExposedKeys } from './exposed-keys.ts'
import { withoutOffline } from '../../client/admin/topic-health.ts'
import { storageOf } from '../../client/admin/topic-storage.ts'
import { noteTiering, printStorage, tieringOf } from './tiering.ts'
import type { TopicFlags } from './topic-changes.ts'
import { byDefault, planTopic } from './topic-plan.ts'
import { requireAsWanted } from '../../client/admin/topic-shortfall.ts'
import { checkNewTopic, checkTopicChanges, topicChangeWarnings } from '../../client/admin/settings-without-effect.ts'
import { byName, changesAsText, changesOf, type Setting, settingsOf, suggesting } from '../setting-flags.ts'
import { confirm } from '../terminal/confirm.ts'
import { confirmSettings } from './confirm-settings.ts'

const settingNames = topicSettings.map(({ name }) => name)

export async function createTopic (session: Session, flags: TopicFlags): Promise<void> {
  const settings = settingsOf(flags)
  try {
    await create(session, flags, settings)
    topicChangeWarnings(byName(settings)).forEach(printWarning)
  } catch (error) {
    if (flags.ifNotExists !== true || !(error instanceof BrokerError) || error.code !== 'TOPIC_ALREADY_EXISTS') {
      throw error
    }
    const { config: { topic, partitions, replicas }, given, cluster } = session
    const wanted = {
      partitions: given.has('partitions') ? partitions : 1,
      replicas: given.has('replicas') ? replicas : 1
    }
    // A client may have the right to create a topic, but not to describe it.
    if (wanted.partitions > 1 || wanted.replicas > 1 || settings.length > 0) {
      await requireAsWanted(cluster, (await cluster.topics([topic]))[0]!, { ...wanted, settings })
    }
    printResult(flags, `topic ${topic} exists already`, { topic, created: false })
    for (const { name, value } of settings.length === 0 ? [] : await cluster.topicSettings(topic)) {
      if (settings.some(one => one.name === name && one.value !== value)) printNote(`note: it keeps ${name}=${value}`)
    }
  }
}

async function create ({ config, given, cluster }: Session, flags: TopicFlags, settings: Setting[]): Promise<void> {
  const topic = requireTopic(config)
  const { partitions, replicas, isReduced } = await planTopic(cluster, topic, {
    partitions: given.has('partitions') ? config.partitions : byDefault,
    replicas: given.has('replicas') ? config.replicas : byDefault
  })
  await suggesting(settings, settingNames, async () => {
    await checkNewTopic(cluster, topic, settings)
    // Naming the default number of replicas would count as a choice, and keep them from growing with the cluster.
    await cluster.createTopic(topic, partitions, given.has('replicas') || isReduced ? replicas : byDefault, settings)
  })
    .catch((error: unknown) => {
      if (error instanceof BrokerError && error.code === 'NOT_CONTROLLER') {
        throw new CliError(
          `topic ${topic} may or may not have been created: ${error.message} (${error.code}); ` +
            'it is safe to repeat the command with --if-not-exists',
          exitCode.timedOut
        )
      }
      if (!(error instanceof RingMQError) || !['TIMEOUT', 'REQUEST_TIMED_OUT'].includes(error.code)) throw error
      throw new CliError(
        `topic ${topic} was not ready within ${cluster.timeoutMs} ms (${error.message}); it may exist and still be ` +
          `opening its partitions; check with: ${commandLine(`topic describe ${shellWord(topic, '--topic')}`, config)}`,
        exitCode.timedOut
      )
    })
  const copies = replicas === byDefault ? 'the default number of replicas' : plural(replicas, 'replica')
  const parts = partitions === byDefault ? 'the default number of partitions' : plural(partitions, 'partition')
  printResult(flags, `created topic ${topic}: ${parts}, ${copies}`, { topic, created: true })
  if (settings.some(({ name }) => name === tieringSetting)) await noteTiering(cluster, topic, false)
  if (isReduced) printNote('note: default_replication_factor is higher, but the cluster has too few brokers for it')
  if (replicas === 1 && !given.has('replicas') && cluster.brokerCount === 2) {
    printNote('note: 1 replica is lost with its disk, and 2 stop with either broker; a third broker allows 3')
  }
  if (replicas === 2) {
    printNote(
      'note: with 2 replicas a majority needs both, so losing either stops the topic; 3 tolerate one failure'
    )
  }
}

export async function alterTopic (session: Session, flags: ClientFlags): Promise<void> {
  const { config, cluster } = session
  const topic = requireTopic(config)
  const changes = changesOf(flags)
  await checkTopicChanges(cluster, topic, changes)
  await confirmSettings(session, flags, byName(changes))
  const policy = changes.find(({ name }) => name === 'cleanup.policy')
  const before = policy && await policyOf(cluster, topic)
  const tiering = changes.some(({ name }) => name === tieringSetting) ? await tieringOf(cluster, topic) : undefined
  await suggesting(changes, settingNames, () => cluster.alterTopicSettings(topic, changes))
  printResult(flags, `changed topic ${topic}: ${changesAsText(changes)}`, { topic, changes })
  topicChangeWarnings(byName(changes)).forEach(printWarning)
  if (tiering !== undefined) await noteTiering(cluster, topic, tiering.isEnabled)
  if (before !== undefined) warnOfExposedKeys(topic, before, policy?.value ?? await policyOf(cluster, topic))
}

/** Returns a topic's own or inherited cleanup.policy, if the client may read it. */
async function policyOf (cluster: Session['cluster'], topic: string): Promise<string | undefined> {
  const settings = await cluster.effectiveSettings(topic, ['cleanup.policy']).catch(ignoreDenial)
  return settings?.get('cleanup.policy') ?? undefined
}

export async function listTopics ({ config, cluster }: Session, { json, internal }: ClientFlags): Promise<void> {
  const all = (await cluster.topics(null)).sort((a, b) => a.name < b.name ? -1 : 1)
  noteDoubt(cluster)
  const topics = internal === true ? all : all.filter(topic => !topic.internal)
  const hidden = all.length - topics.length
  const sizes = await partitionSizes(cluster, topics.map(withoutOffline))
  const totals = new Map(topics.map(topic => [topic.name, topicSize(topic, sizes.get(topic.name)!)]))
  if (json === true) {
    return printJson(
      topics.map(({ name, id, internal, partitions }) => ({
        name,
        id,
        internal,
        partitions: partitions.length,
        replicas: fewestReplicas(partitions),
        localBytes: totals.get(name)
      }))
    )
  }
  if (topics.length === 0) {
    const scope = cluster.isSecured ? 'that this client may see' : 'yet'
    console.log(`no topics ${scope}; make one with: ${commandLine('topic create NAME', config)}`)
  } else {
    const table = new Table(['topic', 'partitions', 'replicas', 'id', 'on disk'])
    for (const { name, partitions, id } of topics) {
      const least = fewestReplicas(partitions)
      const replicas = partitions.every(({ replicas }) => replicas.length === least) ? least : `${least} or more`
      table.push([name, partitions.length, replicas, id, sizeAsText(totals.get(name))])
    }
    console.log(table.toString())
  }
  if (hidden > 0) console.log(`and ${plural(hidden, 'internal topic')} (--internal shows all)`)
}

export async function describeTopic ({ config, cluster }: Session, { json }: ClientFlags): Promise<void> {
  // Offsets are skipped for leaderless partitions, and for internal topics, whose offsets a broker may withhold.
  const { topic: listed, offsets } = await cluster.topicWithOffsets(
    requireTopic(config),
    topic => topic.internal ? [] : withoutOffline(topic).partitions.filter(one => one.leader >= 0).map(one => one.index)
  )
  const topic = withoutOffline(listed)
  noteDoubt(cluster)
  const settings = await cluster.topicSettings(topic.name).catch(ignoreDenial)
  if (settings === undefined) printNote('note: the settings are left out, because they need DescribeConfigs')
  const isTiered = settings?.some(({ name, value }) => name === tieringSetting && value === 'true') === true
  const storage = !isTiered ? [] : await storageOf(cluster, topic).catch((error: unknown) => {
    if (!(error instanceof RingMQError)) throw error
    printNote(`note: the archive is left out: ${error.message}`)
    return []
  })
  const isCompacted = json !== true && offsets.size > 0 && settings !== undefined &&
    hasPolicy(await policyOf(cluster, topic.name) ?? '', 'compact')
  const local = isTiered
    ? new Map(storage.map(({ partition, localBytes }) => [partition, localBytes]))
    : (await partitionSizes(cluster, [topic])).get(topic.name)!
  const localBytes = topicSize(topic, local)
  if (json === true) {
    const sizes = new Map(storage.map(one => [one.partition, one]))
    return printJson({
      name: topic.name,
      id: topic.id,
      internal: topic.internal,
      localBytes,
      settings: settings === undefined ? null : Object.fromEntries(settings.map(({ name, value }) => [name, value])),
      partitions: topic.partitions.map(({ index, leader, ...rest }) => ({
        partition: index,
        leader: leader < 0 ? null : leadingBroker({ leader, ...rest }),
        ...rest,
        firstOffset: offsets.get(index)?.start ?? null,
        endOffset: offsets.get(index)?.end ?? null,
        localBytes: local.get(index) ?? null,
        ...sizes.get(index)
      }))
    })
  }
  printLine(
    `topic ${topic.name}  id ${topic.id}  ${plural(topic.partitions.length, 'partition')}${
      topic.internal ? '  internal' : ''
    }`
  )
  for (const { name, value } of settings ?? []) printLine(`  ${name} = ${value}`)
  console.log(tableText(topic.partitions.map(row => ({ ...row, range: offsets.get(row.index) })), {
    partition: row => row.index,
    leader: row => row.leader < 0 ? 'none' : leadingBroker(row),
    epoch: row => row.leaderEpoch < 0 ? '' : row.leaderEpoch,
    replicas: row => brokersAsText(row.replicas, row.offline),
    'in sync': row => brokersAsText(row.inSync, row.offline),
    'first offset': ({ range }) => range?.start ?? '',
    'end offset': ({ range }) => range?.end ?? '',
    offsets: ({ range }) => range === undefined ? '' : range.end - range.start
  }))
  if (storage.length > 0) printStorage(storage)
  else if (localBytes !== null) {
    const [index, bytes] = local.entries().reduce((largest, one) => one[1] > largest[1] ? one : largest)
    const largest = local.size > 1 && bytes > 0 ? `; partition ${index} is the largest, with ${sizeAsText(bytes)}` : ''
    printLine(`one replica takes ${sizeAsText(localBytes)} on disk${largest}`)
  }
  if (isCompacted) {
    printNote('note: the offsets include those of messages that compaction has removed')
  }
}

const brokersAsText = (ids: readonly number[], offline: readonly number[]): string =>
  ids.map(id => offline.includes(id) ? `${id} (down)` : id).join(' ')

export async function deleteTopic (session: Session, flags: ClientFlags): Promise<void> {
  const topic = requireTopic(session.config)
  await confirm(session, flags, `delete topic ${topic} with its messages, its schedules and the groups' offsets in it`)
  await session.cluster.deleteTopic(topic)
  printResult(flags, `deleted topic ${topic}`, { topic })
}
