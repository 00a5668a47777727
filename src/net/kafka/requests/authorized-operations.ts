/**
 * Bit masks that tell a client which operations it may perform, so that it can hide the others from its user. Handlers
 * set all bits. With security on, the authorization layer then clears those that the ACLs do not allow.
 */
import { Operation } from '../../../protocol/domain/acl.ts'

const { Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs } = Operation
const bits = (...operations: readonly number[]): number =>
  operations.reduce((sum, operation) => sum | 1 << operation, 0)

export const clusterOperations = bits(Create, Alter, Describe, DescribeConfigs, AlterConfigs) |
  bits(Operation.ClusterAction, Operation.IdempotentWrite)
export const topicOperations = bits(Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs)
export const groupOperations = bits(Read, Delete, Describe, DescribeConfigs, AlterConfigs)
/** The value for a client that did not request the authorized operations. */
export const operationsNotRequested = -0x80000000
