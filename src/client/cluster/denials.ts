/**
 * Notices a connection that may have reached the wrong broker, where brokers do not tell their id. The client looks up
 * the leader after each denial, so denials continue only while fresh metadata contradicts the broker.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { AnyApi } from '../../protocol/api.ts'

export const misrouting = {
  /** How long a connection to the wrong broker is used before the address is dialled again. */
  redialMs: 2000
}

type Result =
  { readonly errorCode?: number } &
  Partial<Record<'topics' | 'partitions' | 'groups' | 'results' | 'transactions', readonly Result[]>>

/** The wrong broker denies every part of a request, so the first part suffices. */
function isDenial ({ errorCode, topics, partitions, groups, results, transactions }: Result): boolean {
  if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.NOT_COORDINATOR) return true
  const first = (topics ?? partitions ?? groups ?? results ?? transactions)?.[0]
  return first !== undefined && isDenial(first)
}

export class Denials {
  #first: { readonly api: AnyApi, readonly atMs: number } | undefined

  /** Notes a response, and returns whether denials have lasted for too long. */
  persist (api: AnyApi, response: Result, atMs: number): boolean {
    if (isDenial(response)) return atMs - (this.#first ??= { api, atMs }).atMs >= misrouting.redialMs
    if (api === this.#first?.api) this.#first = undefined
    return false
  }
}
