/** One sample of a broker: the values that its history stores and its alert rules check. */
import type { SeriesName } from '../base/metrics/series.ts'

/** The values that only rules use. The word after the dot names the key, if there is one. */
type RuleInput =
  'isDown.broker' |
  'behind.broker' |
  'busiestRate.topic' |
  'deadLetters.topic' |
  'lagGrowth.group' |
  'idleSeconds.group' |
  'isHeld.tube' |
  'hasNoController' |
  'offline' |
  'quarantined' |
  'routingFailures' |
  'scheduleOverdue' |
  'missedTicks' |
  'suspendedSchedules' |
  'inDoubt' |
  'hanging' |
  'certificateLeft' |
  'incompleteChains' |
  'loginsUnavailable' |
  'invalidFiles' |
  'failedLogins'

export type Signal = SeriesName | RuleInput

/** Values by key; the key is empty for the broker or cluster as a whole. NaN means that a value is unknown. */
export type Values = ReadonlyMap<string, number>

/** A signal is missing if it could not be measured, which is different from having no keys. */
export class Sample {
  readonly signals = new Map<Signal, Map<string, number>>()

  /** Marks signals as measured, even if they get no value. */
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
