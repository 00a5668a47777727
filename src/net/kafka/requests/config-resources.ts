import { brokerIdOf } from '../../../base/domain/thread-node.ts'

/** The protocol's numbers for what can have settings. */
export const configResource = { topic: 2, broker: 4, brokerLogger: 8, clientMetrics: 16, group: 32 } as const

/** The protocol's numbers for where a value comes from. */
export const configSource = { topic: 1, brokerFile: 4, fallback: 5 } as const

/** Returns whether a request is about this broker. An empty name stands for settings that all brokers share, which can only be set in Kafka. */
export const isThisBroker = (resourceName: string, nodeId: number): boolean =>
  resourceName === '' || (/^\d+$/.test(resourceName) && brokerIdOf(Number(resourceName)) === nodeId)
