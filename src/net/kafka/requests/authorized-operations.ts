/**
 * Bit masks for the authorized operations in responses, by which some clients hide forbidden actions. Handlers report
 * all operations; with security on, the API's authorization rule then removes those that the client may not perform.
 */
import { Operation } from '../../../domain/acl.ts'

const { Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs } = Operation
const bits = (...operations: readonly number[]): number =>
  operations.reduce((sum, operation) => sum | 1 << operation, 0)

export const clusterOperations = bits(Create, Alter, Describe, DescribeConfigs, AlterConfigs) |
  bits(Operation.ClusterAction, Operation.IdempotentWrite)
export const topicOperations = bits(Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs)
export const groupOperations = bits(Read, Delete, Describe, DescribeConfigs, AlterConfigs)
/** The value for a client that did not request the authorized operations. */
export const operationsNotRequested = -0x80000000
