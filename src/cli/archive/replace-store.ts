/**
 * `ringmq archive replace-store` makes the brokers accept a store that lacks their history. It writes their markers,
 * has them upload what they still have, and moves each partition's start past the messages of which no copy is left.
 * Every step can be repeated.
 */
import { Archives } from '../../backup/archives.ts'
import { inOrder } from '../../base/overlap.ts'
import { ClusterAdmin } from '../../client/admin/cluster-admin.ts'
import { hiddenText } from '../../client/admin/rebalancer.ts'
import { deleteBelow } from '../../client/admin/topic-admin.ts'
import type { TopicInfo } from '../../client/cluster/cluster.ts'
import { check } from '../../client/errors/broker-error.ts'
import { markerFolder, markerText, partitionFolder, partsOfName } from '../../protocol/domain/archive.ts'
import type { ListedHistory } from '../../protocol/domain/cut-steps.ts'
import { backupRead } from '../../protocol/apis/backup-read.ts'
import { replaceObject } from '../../storage/objects/objects.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { Store } from '../../storage/objects/store.ts'
import type { Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { CliError, exitCode, notFoundError } from '../failure.ts'
import { requireRight } from '../rights-check.ts'
import { printLine, printResult, printWarning } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { checkReplicas, tieredTopics } from './replica-checks.ts'

export interface ReplaceFlags {
  readonly json?: boolean
  readonly execute?: boolean
  readonly keepLost?: boolean
  readonly archive?: string
}

type Offsets = Readonly<{ topic: string, partition: number, start: number, end: number }>
type History = Offsets & Readonly<{ folder: string, stores: string[] }>

const requestsMax = 16

export async function replaceStore (session: Session, flags: ReplaceFlags): Promise<void> {
  const admin = new ClusterAdmin(session.cluster)
  const status = await admin.status()
  const { clusterId, brokers } = status
  const topics = await tieredTopics(session, [])
  const hiddenPartitions = await admin.countHidden(status)
  if (hiddenPartitions > 0) {
    printWarning(
      `${hiddenText('this command', hiddenPartitions)}. The store is replaced for those other partitions too, ` +
        'but their losses are neither listed nor deleted'
    )
  }
  if (topics.length === 0) throw notFoundError(`there is no ${hiddenPartitions > 0 ? 'visible ' : ''}tiered topic`)
  const partitions = topics.flatMap(topic => topic.partitions.map(({ index }) => [topic, index] as const))
  const histories = await Array.fromAsync(inOrder(partitions, requestsMax, place => historyOf(session, ...place)))
  const [named, ...others] = new Set(histories.flatMap(({ stores }) => stores))
  if (flags.archive === undefined && (named === '' || others.length > 0)) {
    throw new CliError('the brokers do not all have the same archive.store; correct it, or name it with --archive')
  }
  const stores = new Archives(openStore)
  try {
    const store = await stores.ofBrokers(flags.archive, named!)
    const lost = (await Array.fromAsync(inOrder(histories, requestsMax, one => lostOf(store, clusterId, one)))).flat()
    for (const { topic, partition, start, end } of flags.json === true ? [] : lost) {
      printLine(`${topic}-${partition}: offsets ${start} to ${end - 1} are neither in ${store.url} nor on a broker`)
    }
    const result = {
      store: store.url,
      lost,
      executed: flags.execute === true,
      ...hiddenPartitions > 0 && { hiddenPartitions }
    }
    if (!result.executed) {
      const text =
        `this store lacks the oldest messages of ${
          plural(lost.length, hiddenPartitions > 0 ? 'visible partition' : 'partition')
        }; nothing was changed. ` +
        'Check archive.store and the mount first, because the messages may be intact in another store. ' +
        'Only if that one is gone for good, add --execute, which accepts this store'
      const deletes = lost.length > 0 && flags.keepLost !== true
      return printResult(flags, deletes ? `${text} and deletes the offsets above` : text, result)
    }
    await requireRight(session.cluster, 'Alter')
    for (const topic of new Set(flags.keepLost === true ? [] : lost.map(({ topic }) => topic))) {
      await requireRight(session.cluster, 'Delete', topic)
    }
    const mark = async (text: string): Promise<void> => {
      for (const { memberId } of brokers) {
        await replaceObject(store, `${clusterId}/${markerFolder}${memberId}`, Buffer.from(text))
      }
    }
    await mark(markerText)
    const left = await repair(session, topics, flags.keepLost === true ? [] : lost)
    // With a marker of their own, the brokers would take a store without their last uploads for an old copy.
    if (left.length > 0) await mark('An operator has accepted this store, although it lacks archived messages.\n')
    printResult(flags, `the brokers now use ${store.url}`, result)
    if (left.length > 0 && flags.keepLost !== true) {
      throw new CliError(
        `further objects are lost; list them with: ${commandLine('archive check', session.config)}`,
        exitCode.damaged
      )
    }
  } finally {
    stores.close()
  }
}

/** Returns the offsets that no replica has on its disk. All must respond, because each may have kept other files. */
async function historyOf ({ cluster }: Session, topic: TopicInfo, partition: number): Promise<History> {
  const { decode } = await import('../../base/encoding/msgpack.ts')
  const topicId = topic.id.replaceAll('-', '')
  const request = { topicId, partition, isHistory: true, fromFollower: true, offset: Number.MAX_SAFE_INTEGER }
  const replicas = await Promise.all(topic.partitions[partition]!.replicas.map(async broker => {
    const response = await (await cluster.to(broker)).request(backupRead, 0, { ...request, maxBytes: 0 })
    check(response.errorCode, response.errorMessage, { cluster: 'ClusterAction', user: cluster.username })
    return { ...decode<ListedHistory>(response.data), store: response.archive }
  }))
  return {
    topic: topic.name,
    partition,
    start: Math.max(...replicas.map(({ start }) => start)),
    end: Math.min(...replicas.map(({ end }) => end)),
    folder: partitionFolder(topicId, Math.max(...replicas.map(({ generation }) => generation)), partition),
    stores: replicas.map(({ store }) => store)
  }
}

/** Returns the offsets before the store's first chunk. Deleting any later ones would delete intact messages too. */
async function lostOf (store: Store, clusterId: string, history: History): Promise<Offsets[]> {
  const { topic, partition, start } = history
  const folder = `${clusterId}/${history.folder}`
  let { end } = history
  for await (const { name } of store.list(folder)) {
    const chunk = partsOfName(name.slice(folder.length))
    if (chunk?.isIndex === false && chunk.end > start) end = Math.min(end, chunk.start)
  }
  return start < end ? [{ topic, partition, start, end }] : []
}

/** Has the brokers upload their files again, and deletes the lost offsets. Returns the losses that remain. */
async function repair (session: Session, topics: readonly TopicInfo[], lost: readonly Offsets[]): Promise<Offsets[]> {
  const checkAll = async (): Promise<Offsets[]> => {
    const { losses, failures: [failure] } = await checkReplicas(session, topics, 'start')
    if (failure === undefined) return losses
    throw new CliError(`${failure.text}; make sure that the brokers see this store, and try again`, failure.code)
  }
  // This machine may see another store than the brokers do, so only what they miss too is deleted. They report a
  // limited number of losses at a time, and each further round follows a deletion.
  for (let left = lost; left.length > 0;) {
    const losses = Map.groupBy(await checkAll(), ({ topic, partition }) => `${topic}-${partition}`)
    const unfinished: Offsets[] = []
    for (const { topic, partition, start, end } of left) {
      const missedEnd = (losses.get(`${topic}-${partition}`) ?? []).sort((a, b) => a.start - b.start)
        .reduce((reached, loss) => loss.start <= reached ? Math.max(reached, loss.end) : reached, start)
      if (missedEnd === start) {
        throw new CliError(
          `the brokers still find offset ${start} of ${topic}-${partition}; check --archive and mounts`
        )
      }
      await deleteBelow(session.cluster, topic, new Map([[partition, Math.min(end, missedEnd)]]))
      if (missedEnd < end) unfinished.push({ topic, partition, start: missedEnd, end })
    }
    left = unfinished
  }
  // A follower may upload an object just after its leader has looked for it.
  return (await checkAll()).length === 0 ? [] : await checkAll()
}
