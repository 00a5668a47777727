/**
 * Finds out whether Kafka hides topics or transactions from this login. It leaves them out of its lists without an
 * error, but denies a request that names one, whether that exists or not.
 *
 * A probe cannot find a denial that a plugin keeps outside the ACLs. A rehearsal needs the same rights as the final
 * run, so that a missing one shows before the downtime.
 */
import { topicNameProblem } from '../../../config/topic-config.ts'
import { type Acl, PatternType, ResourceType, wildcard } from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { describeCluster } from '../../../protocol/apis/describe-cluster.ts'
import { describeLogDirs } from '../../../protocol/apis/describe-log-dirs.ts'
import { describeTransactions } from '../../../protocol/apis/describe-transactions.ts'
import { listTransactions } from '../../../protocol/apis/list-transactions.ts'
import { checkCode, type KafkaIo } from '../kafka-io.ts'
import type { KafkaTopics } from '../topics.ts'
import { leadersOf, listFromAll, probeName } from './coordinators.ts'
import { askIfServed, denial, inParts, isDenial, someNames } from './requests.ts'

export interface KafkaTransaction {
  readonly id: string
  readonly isOpen: boolean
}

/** The bytes of each partition's largest replica, by topic. Any of these estimates may be missing. */
export type Sizes = ReadonlyMap<string, readonly number[]>

/**
 * Returns the sizes that it has found on the brokers' disks, and the excluded topics that are hidden.
 * @throws BackupError  `denied` if a topic that is not excluded is hidden, or may be
 */
export async function checkTopicsVisible (
  io: KafkaIo,
  { topics }: KafkaTopics,
  acls: readonly Acl[],
  excluded: readonly string[]
): Promise<{ sizes: Sizes, hidden: string[] }> {
  const known = new Set(topics.map(({ name }) => name))
  const replicaNodes = topics.flatMap(({ partitions }) => partitions.flatMap(partition => partition.replicaNodes))
  return await io.retrying('look for hidden topics', async () => {
    const { sizes, isAll } = await storedTopics(io, replicaNodes)
    await check([...sizes.keys()], '')
    if (!isAll) await check(probesFor(ResourceType.Topic, acls), ', if it exists on a disk that Kafka does not list')
    return { sizes, hidden: await deniedAmong(excluded.filter(name => !isAll || sizes.has(name))) }
  })

  async function deniedAmong (names: readonly string[]): Promise<string[]> {
    const unlisted = [...new Set(names).difference(known)].filter(name => topicNameProblem(name) === undefined)
    const described = await inParts(unlisted, async part => (await io.metadata(part)).topics)
    return described.filter(({ errorCode }) => isDenial(errorCode)).map(({ name }) => name!)
  }

  async function check (names: readonly string[], condition: string): Promise<void> {
    const hidden = await deniedAmong(names.filter(name => !excluded.includes(name)))
    if (hidden.length === 0) return
    const right = 'Describe, DescribeConfigs and Read on every topic that is not excluded'
    throw denial(`see the topic ${patternsOf(hidden)}${condition}`, right)
  }
}

/** Returns the topics on the brokers' disks, which Kafka does not filter, and whether every disk was listed. */
async function storedTopics (io: KafkaIo, replicaNodes: number[]): Promise<{ sizes: Sizes, isAll: boolean }> {
  const live = await io.liveNodes()
  const registered = await io.versionOf(undefined, describeCluster) === 2
    ? (await io.request(undefined, describeCluster, { includeFencedBrokers: true })).brokers
    : []
  const disks = await Promise.all(live.map(async node =>
    await io.versionOf(node, describeLogDirs) === undefined
      ? []
      : (await io.request(node, describeLogDirs, { topics: null })).results
  ))
  const sizes = new Map<string, number[]>()
  for (const { name, partitions } of disks.flat().flatMap(({ topics }) => topics)) {
    const own = sizes.get(name) ?? []
    for (const { index, partitionSize } of partitions) own[index] = Math.max(own[index] ?? 0, partitionSize)
    sizes.set(name, own)
  }
  return {
    sizes,
    isAll: [...replicaNodes, ...registered.map(({ brokerId }) => brokerId)].every(node => live.includes(node)) &&
      disks.every(own => own.length > 0 && own.every(({ errorCode }) => errorCode === ErrorCode.NONE))
  }
}

/** @throws BackupError  `denied` if the cluster has had transactions, and this login may not see all possible ids */
export async function readTransactions (
  io: KafkaIo,
  acls: readonly Acl[]
): Promise<KafkaTransaction[] | undefined> {
  const coordinators = transactionCoordinators(io)
  const { topic, describe } = coordinators
  return await io.retrying('list the transactions', async () => {
    if (await askIfServed(io, listTransactions, { statesFilter: ['Ongoing'], producerIdsFilter: [] }) === undefined) {
      return undefined
    }
    const probes = (await leadersOf(io, topic)).length > 0 ? probesFor(ResourceType.TransactionalId, acls) : []
    const probed = await inParts(probes, part => describe(undefined, part))
    const hidden = probed.filter(({ errorCode }) => isDenial(errorCode)).map(({ id }) => id)
    if (hidden.length === 0) return await listFromAll(io, coordinators)
    throw denial(`see the transactions with the id ${patternsOf(hidden)}`, 'Describe on every transactional id')
  })
}

export function transactionCoordinators (io: KafkaIo) {
  return { topic: '__transaction_state', describe, list }

  async function describe (node: number | undefined, transactionalIds: string[]) {
    const { transactions } = await io.request(node, describeTransactions, { transactionalIds })
    return transactions.map(one => ({ ...one, id: one.transactionalId }))
  }

  async function list (node: number): Promise<KafkaTransaction[]> {
    const listed = await io.request(node, listTransactions, { statesFilter: [], producerIdsFilter: [] })
    checkCode(listed.errorCode, 'list the transactions')
    return listed.transactions.map(one => ({ id: one.transactionalId, isOpen: /^(Ongoing|Prepare)/.test(one.state) }))
  }
}

/**
 * Returns a name for each pattern in the ACLs, and one that none matches. A login that may see these may see all names.
 * The ACLs of other users count too, because they end the effect of `allow.everyone.if.no.acl.found`.
 */
function probesFor (type: ResourceType, acls: readonly Acl[]): string[] {
  const names = acls.filter(acl => acl.resourceType === type && acl.resourceName !== wildcard)
    .map(({ resourceName, patternType }) => resourceName + (patternType === PatternType.Prefixed ? probeName : ''))
  return [...new Set([probeName, ...names])]
}

const patternsOf = (names: readonly string[]): string =>
  someNames(names.map(name => name.replace(probeName, wildcard)).sort())
