import { brokerIdOf } from '../../../base/domain/thread-node.ts'

/** The protocol's codes for the resource types that can have settings. */
export const configResource = { topic: 2, broker: 4, brokerLogger: 8, clientMetrics: 16, group: 32 } as const

/** The protocol's codes for the source of a value. */
export const configSource = { topic: 1, brokerFile: 4, fallback: 5 } as const

/**
 * Returns whether a request is about this broker. An empty name stands for the cluster-wide broker defaults, which only
 * Kafka lets clients set.
 */
export const isThisBroker = (resourceName: string, nodeId: number): boolean =>
  resourceName === '' || (/^\d+$/.test(resourceName) && brokerIdOf(Number(resourceName)) === nodeId)
