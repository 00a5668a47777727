/**
 * The rights that Kafka's documentation names for the programs in examples/kafka: "Required ACL setting for secure
 * Kafka clusters" in the guide to Streams, and "ACL requirements" in the guide to Connect.
 */
import { allow } from './security.ts'

export const wordCountRights = [
  ...allow('Topic', 'lines', 'Read'),
  ...allow('Topic', 'word-counts', 'Write'),
  ...allow('Topic', 'word-count-*', 'All'),
  ...allow('Group', 'word-count', 'Read'),
  ...allow('TransactionalId', 'word-count-*', 'Write')
]

export const workerRights = [
  ...allow('Group', 'connect', 'Read'),
  ...['configs', 'offsets', 'status'].flatMap(name => allow('Topic', `connect-${name}`, 'Read', 'Write', 'Create')),
  ...allow('TransactionalId', 'connect-cluster-connect', 'Write', 'Describe')
]

export const sourceRights = [
  ...allow('Topic', 'access', 'Write'),
  ...allow('Topic', 'connect-offsets', 'Read', 'Write', 'Describe'),
  ...allow('TransactionalId', 'connect-file-source-0', 'Write', 'Describe')
]

export const sinkRights = [...allow('Topic', 'access', 'Read'), ...allow('Group', 'connect-file-sink', 'Read')]
