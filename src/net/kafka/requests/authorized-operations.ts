/**
 * The operations that a client may perform, as bits numbered by Kafka's AclOperation. RingMQ has no authorization, so
 * all operations of a resource type are allowed. Some clients hide the operations that they believe are forbidden.
 */
const [read, write, create, remove, alter, describe, clusterAction, describeConfigs, alterConfigs, idempotentWrite] = [
  3,
  4,
  5,
  6,
  7,
  8,
  9,
  10,
  11,
  12
] as const
const bits = (...operations: readonly number[]): number =>
  operations.reduce((sum, operation) => sum | 1 << operation, 0)

export const clusterOperations = bits(
  create,
  alter,
  describe,
  clusterAction,
  describeConfigs,
  alterConfigs,
  idempotentWrite
)
export const topicOperations = bits(read, write, create, remove, alter, describe, describeConfigs, alterConfigs)
export const groupOperations = bits(read, remove, describe, describeConfigs, alterConfigs)
/** The value for a client that did not request the authorized operations. */
export const operationsNotRequested = -0x80000000
