/**
 * What this program writes and speaks, in one place: who changes a format raises its number here and says in docs/internals/storage.md or
 * docs/internals/controller.md how the older one is still read.
 *
 * A *feature level* stands for everything that all brokers of a cluster must understand before any of them may use it: new kinds of
 * metadata records, new messages between brokers. The controller raises the level of the cluster when every broker can do more, and
 * never lowers it, so that programs of two versions can run side by side while brokers are upgraded one after the other.
 */

/** What brokers speak with each other, behind the hello that opens a connection, both inclusive: two speak the highest that both can. */
export const protocolRange = { min: 1, max: 1 } as const

/** What Kafka's clients call the level: the name of a feature in ApiVersions and UpdateFeatures. */
export const levelFeature = 'ringmq.version'

/** The levels that this program can work with, both inclusive. */
export const featureRange = { min: 1, max: 8 } as const

/** From which on topics can have `ringmq.dedup`: earlier versions cannot read what their replicas write. */
export const dedupLevel = 7

/** From this level on jobs can be postponed, and count their crashes: earlier versions cannot replay the count. */
export const jobCrashesLevel = 8

/** Of a cluster whose metadata log does not say otherwise. */
export const firstFeatureLevel = 1

/** What each level brought. */
export const featureLevels: Readonly<Record<number, string>> = {
  1: 'replicated partitions, a metadata log with brokers, assignments and reassignments',
  2: 'consumer groups in the partitions of an internal topic',
  3: 'delayed and half messages',
  4: 'jobs',
  5: 'transactions',
  6: 'ordered messages',
  7: 'deduplication of messages',
  8: 'postponed jobs, and a count of the crashes of each job'
}
