/** One sample of a broker: the values that its history stores and its alert rules check. */
import type { archiveProblems, OutageCause } from '../../runtime/metrics/metrics.ts'
import type { SeriesName, SeriesScope } from '../../protocol/domain/series.ts'
import type { BlockedKeyStats } from './blocked-keys.ts'

/** Values that alert rules use but the history does not store. A suffix such as `.topic` means one per topic. */
type RuleInput =
  'isDown.broker' |
  // 0 for a fit broker, else 1 + the index in `unfitCauses`.
  'unfit.broker' |
  'diskWait' |
  'memoryFill' |
  'memoryFullness' |
  'memory.use' |
  'clockDifference' |
  'crashingActors' |
  'behind.broker' |
  'exposed.topic' |
  'lacking.topic' |
  'isExposedVoter.broker' |
  'busiestRate.topic' |
  'deadLetters.topic' |
  'lagGrowth.group' |
  'leastLagSeconds.group' |
  'idleSeconds.group' |
  'isStalled.group' |
  'retentionRatio.group' |
  'lost.group' |
  'retries.group' |
  'isHeld.tube' |
  'mayBeOlder.tube' |
  // The numbers of tubes that meet a rule's condition, but are not in the sample.
  'omittedBuried' |
  'omittedWaiting' |
  'hasNoController' |
  'isUnreachable.broker' |
  'offline' |
  'quarantined' |
  'damageFound' |
  'unrepaired' |
  'archiveBacklog' |
  'hasOddRetention.broker' |
  `archiveProblem-${(typeof archiveProblems)[number]}` |
  `archiveOutage-${OutageCause}` |
  'backupAge' |
  'isExpirySuspended' |
  'evictedGroups' |
  'routingFailures' |
  'scheduleOverdue' |
  'missedTicks' |
  'suspendedSchedules' |
  'inDoubt' |
  'hanging' |
  'retentionPaused' |
  'used.limit' |
  'used.quota' |
  // The use in the whole cluster, which is read only for quotas with an alert.
  'watched.quota' |
  'certificateLeft' |
  'incompleteChains' |
  'loginsUnavailable' |
  'invalidFiles' |
  'failedLogins'

export type Signal = SeriesName | RuleInput

/** Values by subject, such as a topic's name, or '' for the whole broker or cluster. NaN means unknown. */
export type Values = ReadonlyMap<string, number>

/** A broker's metrics at one moment. Unmeasured metrics are absent. Measured ones without values have an empty map. */
export class Sample {
  readonly signals = new Map<Signal, Map<string, number>>()
  /** The share groups that a key blocks, or undefined if that is unknown. */
  blockages: ReadonlyMap<string, BlockedKeyStats> | undefined
  /** For each group, the topic whose unread message is closest to its deletion, and the topics with losses. */
  readonly topicsAtRisk = new Map<string, { readonly expiring: string, readonly lost: readonly string[] }>()
  /** How many topics or tubes have no values because of a limit. */
  readonly omitted = new Map<SeriesScope, number>()
  /** Holds `group` or `tube` if some were not read in time, so that one without values may still exist. */
  readonly unread = new Set<string>()

  /** Marks metrics as measured even if they get no value, so that their alerts can resolve. */
  measured (...signals: readonly Signal[]): void {
    for (const signal of signals) this.signals.set(signal, new Map())
  }

  set (signal: Signal, value: number, key = ''): void {
    if (!this.signals.has(signal)) this.measured(signal)
    this.signals.get(signal)!.set(key, value)
  }

  get (signal: Signal, key = ''): number {
    return this.signals.get(signal)?.get(key) ?? NaN
  }
}
