/**
 * A delayed message's name selects its partition if it has no key, so adding partitions would hide waiting messages
 * from later cancels, releases and replacements. A topic setting therefore pins the number of partitions over which
 * names are hashed. docs/internals/pending.md explains who sets it.
 *
 * - A leader that does not reply in time causes a pin, because a needless one only leaves partitions unused.
 * - The pin's record precedes that of the new partitions, and has no effect without it.
 * - Metadata reports the pin, so that a producer needs no right to read settings.
 * - The retry of a batch whose response was lost names no count, or it could be stored twice in different partitions.
 */
export const keyPartitionsSetting = 'ringmq.delay.key.partitions'

interface Topic {
  readonly config: Readonly<Record<string, string>>
  readonly partitions: readonly unknown[]
}

/** Returns the pinned number of partitions, or 0 if keys are hashed over all of them. */
export function pinnedPartitions ({ config, partitions }: Topic): number {
  const count = Number(config[keyPartitionsSetting] ?? 0)
  return count < partitions.length ? count : 0
}

/** The numbers of partitions by which a producer has placed the messages of a batch. 0 means that it has used none. */
export interface HashedOver {
  readonly keyPartitions?: number
  readonly partitionCount?: number
}

export const isHashedOtherwise = (topic: Topic, { keyPartitions = 0, partitionCount = 0 }: HashedOver): boolean =>
  (keyPartitions !== 0 && keyPartitions !== (pinnedPartitions(topic) || topic.partitions.length)) ||
  (partitionCount !== 0 && partitionCount !== topic.partitions.length)

export const pinWarning = (topic: string, count: number): string =>
  `delayed messages with names may be waiting in topic ${topic}, so ${keyPartitionsSetting}=${count} ` +
  'keeps those names in their old partitions. ' +
  "Kafka's clients and SDKs before 0.4.0 ignore this setting. " +
  `Once no such message waits, remove it: ringmq topic alter ${topic} --set ${keyPartitionsSetting}=`
