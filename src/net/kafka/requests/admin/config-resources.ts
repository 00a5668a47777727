import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { brokerIdOf } from '../../../../protocol/domain/thread-node.ts'

/** The protocol's codes for the resource types that can have settings. */
export const configResource = { topic: 2, broker: 4, brokerLogger: 8, clientMetrics: 16, group: 32 } as const

/** The protocol's codes for the source of a value. */
export const configSource = {
  topic: 1,
  broker: 2,
  allBrokers: 3,
  brokerFile: 4,
  fallback: 5,
  logger: 6,
  group: 8
} as const

/** The operations of IncrementalAlterConfigs, by their codes. */
export const configOperations = ['set', 'delete', 'append', 'subtract'] as const

export interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}
export const done: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }
export const rejection = (errorMessage: string, errorCode: number = ErrorCode.INVALID_REQUEST): Outcome => ({
  errorCode,
  errorMessage
})

/** Returns whether a request is about this broker. An empty name stands for the defaults of all brokers. */
export const isThisBroker = (resourceName: string, nodeId: number): boolean =>
  resourceName === '' || (/^\d+$/.test(resourceName) && brokerIdOf(Number(resourceName)) === nodeId)
