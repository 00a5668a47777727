/** The quota `controller_mutation_rate` (KIP-599), which counts the partitions that a client creates and deletes. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Exchange } from '../../session.ts'

const name = 'controller_mutation_rate'

/** From these API versions on, a client over its quota gets THROTTLING_QUOTA_EXCEEDED. Older clients are delayed. */
const strictSince: Readonly<Record<string, number>> = { createTopics: 6, createPartitions: 3, deleteTopics: 5 }
const isStrict = ({ api, version }: Exchange): boolean => version >= (strictSince[api.name] ?? Infinity)

/**
 * Rejects the request if the client's earlier requests have exceeded the quota.
 * @param failed  builds the response
 * @returns true if the request was rejected, in which case it already has its response
 */
export function rejectOverQuota (exchange: Exchange, failed: (code: number, message: string) => unknown): boolean {
  const { throttle } = exchange.session
  if (throttle === undefined || !isStrict(exchange) || throttle.spend(name, 0) === 0) return false
  throttle.charge(name, 0)
  exchange.respond(failed(ErrorCode.THROTTLING_QUOTA_EXCEEDED, `the quota ${name} is exceeded; retry later`))
  return true
}

/** Charges the client's mutation quota for the partitions that were successfully created or deleted. */
export function chargeMutations<Result extends { readonly errorCode: number }> (
  exchange: Exchange,
  results: readonly Result[],
  partitionsOf: (result: Result) => number
): void {
  const { throttle } = exchange.session
  if (throttle === undefined) return
  const count = results.reduce((sum, one) => one.errorCode === ErrorCode.NONE ? sum + partitionsOf(one) : sum, 0)
  if (isStrict(exchange)) throttle.spend(name, count)
  else throttle.charge(name, count)
}
