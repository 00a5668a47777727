/**
 * Finds the transactions that a partition holds open although no coordinator will end them (KIP-664). Kafka's own tool
 * waits until they are 15 minutes old. Here the partition is asked before and after the coordinators instead, so that
 * a transaction which begins or ends meanwhile is never taken for a hanging one.
 */
import { byTopic } from '../../../client/cluster/by-topic.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { describeProducers } from '../../../protocol/apis/describe-producers.ts'
import { checkCode, type KafkaIo } from '../kafka-io.ts'
import { listTopics } from '../topics.ts'
import { listFromAll } from './coordinators.ts'
import { type OpenTransaction, nameOf, type Survey } from './survey.ts'
import { checkRight, inParts } from './requests.ts'
import { transactionCoordinators } from './visibility.ts'

type Write = Omit<OpenTransaction, 'startOffset'>

const keyOf = (write: Write): string => `${nameOf(write)} ${write.producerId}`

/** Returns none if this Kafka does not describe its transactions or producers. */
export async function findHanging (io: KafkaIo, { state, ends }: Survey): Promise<OpenTransaction[]> {
  if (state.transactions === undefined) return []
  return await io.retrying('look for hanging transactions', async () => {
    const before = await openIn(io, ends.filter(({ end, logEnd }) => end < logEnd).map(nameOf))
    if (before.length === 0) return []
    const coordinated = new Set((await coordinatedWrites(io)).map(keyOf))
    const suspects = before.filter(one => !coordinated.has(keyOf(one)))
    const after = new Map((await openIn(io, suspects.map(nameOf))).map(one => [keyOf(one), one.startOffset]))
    return suspects.filter(one => after.get(keyOf(one)) === one.startOffset)
  })
}

/** Asks the leaders of the named partitions for their open transactions. */
async function openIn (io: KafkaIo, names: readonly string[]): Promise<OpenTransaction[]> {
  if (names.length === 0) return []
  const wanted = new Set(names)
  const led = (await listTopics(io)).topics
    .flatMap(({ name, partitions }) => partitions.map(one => ({ ...one, topic: name, partition: one.index })))
    .filter(one => wanted.has(nameOf(one)))
  const open: OpenTransaction[] = []
  for (const [node, own] of Map.groupBy(led, ({ leaderId }) => leaderId)) {
    if (await io.versionOf(node, describeProducers) === undefined) continue
    const described = await inParts(own, async part => {
      const topics = byTopic(part, one => one.partition).map(one => ({ ...one, partitionIndexes: one.partitions }))
      return (await io.request(node, describeProducers, { topics })).topics
    })
    for (const { name: topic, partitions } of described) {
      for (const { index: partition, errorCode, activeProducers } of partitions) {
        checkRight(errorCode, `describe the producers of ${topic}`, 'Read on every topic that is not excluded')
        for (const { producerId, currentTxnStartOffset: startOffset } of activeProducers) {
          if (startOffset >= 0) open.push({ topic, partition, producerId, startOffset })
        }
      }
    }
  }
  return open
}

/** Returns the partitions to which the coordinators still owe a marker, for each producer. */
async function coordinatedWrites (io: KafkaIo): Promise<Write[]> {
  const coordinators = transactionCoordinators(io)
  const list = async (node: number) => {
    const ids = (await coordinators.list(node)).filter(({ isOpen }) => isOpen).map(({ id }) => id)
    return await inParts(ids, part => coordinators.describe(node, part))
  }
  return (await listFromAll(io, { ...coordinators, list })).flatMap(({ errorCode, producerId, topics }) => {
    if (errorCode !== ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) checkCode(errorCode, 'describe a transaction')
    return topics.flatMap(({ name, partitions }) =>
      partitions.map(partition => ({ topic: name, partition, producerId }))
    )
  })
}
