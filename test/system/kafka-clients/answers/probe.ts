/** One question that Kafka and RingMQ are both asked, and what it may build on. */
import type { RequestToWrite, ResponseToRead } from '../../../../src/protocol/api.ts'
import type { ApiName, Apis } from '../../../../src/protocol/apis.ts'

/** What a question may build on; the same names for both brokers, the ids and epochs of each. */
export interface Facts {
  readonly version: number
  /** A topic with two partitions; three batches of two records each are in the first. Others may be named for it. */
  readonly topic: string
  readonly topicId: string
  /** The leader epoch of its partitions. */
  readonly epoch: number
  readonly nodeId: number
  /** What earlier answers gave, by the names under which questions kept it. */
  readonly kept: Map<string, any>
}

export interface Probe {
  readonly api: ApiName
  readonly title: string
  readonly request: (facts: Facts) => any
  /** Inclusive; all that both offer by default. */
  readonly versions: readonly [number, number]
  readonly keep: ((response: any, facts: Facts) => void) | undefined
  /** The request is repeated until this holds, because Kafka completes some changes in the background. */
  readonly until: ((response: any) => boolean) | undefined
}

interface Options<Name extends ApiName> {
  readonly versions?: readonly [number, number]
  readonly keep?: (response: ResponseToRead<Apis[Name]>, facts: Facts) => void
  readonly until?: (response: ResponseToRead<Apis[Name]>) => boolean
}

export type Requested<Name extends ApiName> = Readonly<
  Record<
    string,
    ((facts: Facts) => RequestToWrite<Apis[Name]>) | [(facts: Facts) => RequestToWrite<Apis[Name]>, Options<Name>]
  >
>

export function of<Name extends ApiName> (api: Name, requested: Requested<Name>): Probe[] {
  return Object.entries(requested).map(([title, entry]) => {
    const [request, options]: [(facts: Facts) => unknown, Options<Name>] = typeof entry === 'function'
      ? [entry, {}]
      : entry
    return {
      api,
      title,
      request,
      versions: options.versions ?? [0, Infinity],
      keep: options.keep,
      until: options.until
    }
  })
}

/** The records that are asked for are old, and must not be removed while they are. */
export const forever = '9223372036854775807'
export const unknownId = 'f'.repeat(32)
export const nowhere = 'there-is-none'
export const timeoutMs = 5000
export const bytes = (text: string): Uint8Array => Buffer.from(text)
