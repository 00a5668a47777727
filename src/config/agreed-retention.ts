/**
 * One broker's own settings must not decide what is deleted. Each broker registers them, and the longest applies; see
 * actors/controller/kept-retention.ts.
 *
 * What the leader of a tiered topic expires is gone for all replicas. Such a topic therefore also waits for brokers
 * whose settings are unknown, or that suspend their expiry. That includes a log without extents, because the first
 * upload makes its leader's start that of all replicas.
 */
import type { Grace } from '../protocol/domain/archive.ts'
import { isTiered } from './tiering.ts'

type Config = Readonly<Record<string, string>>

/** -1 means no limit. */
interface Limits {
  readonly retentionMs: number
  readonly retentionBytes: number
}

export type RetentionLimit = keyof Limits

/** A broker's `log.retention_ms` and `log.retention_bytes`. */
export interface BrokerRetention extends Limits {
  /** Whether nothing expires by age, as after a restore. That overrides a topic's own setting too. */
  readonly isSuspended: boolean
  /** Its `archive.grace`, if that is set. */
  readonly graceMs?: number
  /** In the result for several brokers: whether any of them has not set the grace. */
  readonly lacksGrace?: true
}

/** What a broker's registration says about retention. */
export interface Retaining {
  readonly retention?: BrokerRetention | undefined
  readonly offsetsRetentionMs?: number | undefined
}

export interface GraceSettings {
  readonly archiveGraceMs: number | ''
}

export const noGrace: Grace = { setMs: 0, defaultMs: 0 }
const defaultGraceMs = 7 * 86_400_000

const unknownRetention: BrokerRetention = { retentionMs: -1, retentionBytes: -1, isSuspended: false }

/** These reach a replica among its topic's settings, so they are as current as those. They are never stored. */
const [othersMsKey, othersBytesKey] = ['ringmq.others.retention.ms', 'ringmq.others.retention.bytes']
const [othersGraceKey, lacksGraceKey] = ['ringmq.others.grace.ms', 'ringmq.others.lack.grace']

export const longer = (a: number, b: number): number => a < 0 || b < 0 ? -1 : Math.max(a, b)

/** @param brokers  has undefined for a broker whose settings are not known, and which may thus keep everything */
export function longestRetention (brokers: ReadonlyArray<BrokerRetention | undefined>): BrokerRetention {
  const all = brokers.map(retention => retention ?? unknownRetention)
  return {
    retentionMs: all.map(({ retentionMs }) => retentionMs).reduce(longer, 0),
    retentionBytes: all.map(({ retentionBytes }) => retentionBytes).reduce(longer, 0),
    isSuspended: all.some(({ isSuspended }) => isSuspended),
    graceMs: Math.max(0, ...all.map(({ graceMs = 0 }) => graceMs)),
    ...all.some(({ graceMs }) => graceMs === undefined) && { lacksGrace: true }
  }
}

/** Returns the longest retention of offsets, or -1 if any broker has none. */
export const longestOffsetsMs = (brokers: readonly Retaining[]): number =>
  brokers.map(({ offsetsRetentionMs = -1 }) => offsetsRetentionMs).reduce(longer, 0)

/** Returns the longest values among the brokers that have registered any. */
export function longestRegistered (brokers: readonly Retaining[]): Retaining {
  const known = brokers.filter(({ retention, offsetsRetentionMs }) => (retention ?? offsetsRetentionMs) !== undefined)
  const retentions = known.flatMap(({ retention }) => retention ?? [])
  const offsetsRetentionMs = longestOffsetsMs(known)
  return {
    ...retentions.length > 0 && { retention: longestRetention(retentions) },
    ...offsetsRetentionMs > 0 && { offsetsRetentionMs }
  }
}

/** Adds what the other brokers would keep of a tiered topic to its own and inherited settings. */
export function withOthersRetention (topic: Config, others = unknownRetention): Config {
  if (!isTiered(topic)) return topic
  return {
    ...topic,
    [othersMsKey]: others.isSuspended ? '-1' : topic['retention.ms'] ?? String(others.retentionMs),
    [othersBytesKey]: topic['retention.bytes'] ?? String(others.retentionBytes),
    [othersGraceKey]: String(others.graceMs ?? 0),
    [lacksGraceKey]: String(others.lacksGrace ?? others.graceMs === undefined)
  }
}

export function agreedGrace (
  { archiveGraceMs }: GraceSettings,
  { graceMs = 0, lacksGrace = false }: { readonly graceMs?: number, readonly lacksGrace?: boolean }
): Grace {
  return {
    setMs: Math.max(archiveGraceMs || 0, graceMs),
    defaultMs: lacksGrace || archiveGraceMs === '' ? defaultGraceMs : undefined
  }
}

/** Like {@link agreedGrace}, with what {@link withOthersRetention} has added to the topic's settings. */
export const graceOf = (own: GraceSettings, topic: Config): Grace =>
  agreedGrace(own, { graceMs: Number(topic[othersGraceKey] ?? 0), lacksGrace: topic[lacksGraceKey] === 'true' })

/** Raises this broker's limits to those that {@link withOthersRetention} has added to the topic's settings. */
export function agreedRetention (own: Limits, topic: Config): Limits {
  const others = (key: string): number => Math.min(Number(topic[key] ?? 0), Number.MAX_SAFE_INTEGER)
  return {
    retentionMs: longer(own.retentionMs, others(othersMsKey)),
    retentionBytes: longer(own.retentionBytes, others(othersBytesKey))
  }
}

/** Returns the brokers whose defaults are not those of a majority, among the brokers that have registered theirs. */
export function withOddRetention<Broker extends { readonly retention?: Limits | undefined }> (
  brokers: readonly Broker[]
): Broker[] {
  const known = brokers.filter(({ retention }) => retention !== undefined)
  const alike = Map.groupBy(known, ({ retention }) => `${retention!.retentionMs} ${retention!.retentionBytes}`)
  return [...alike.values()].filter(({ length }) => 2 * length <= known.length).flat()
}
