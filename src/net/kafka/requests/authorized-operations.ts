/**
 * What a client may do, as bits by the numbers of Kafka's AclOperation. Nobody is refused anything here, so it may do all that there is to do
 * with a resource. Some clients hide what they take for forbidden.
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
/** Where the client has not asked. */
export const operationsNotRequested = -0x80000000
