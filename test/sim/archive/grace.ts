/** How long objects stay after their deletion, by plain rules over the setting that the brokers agree on. */
import type { BrokerConfig } from '../../../src/config/config.ts'
import type { History } from './history.ts'

/** Manifests count whole milliseconds. */
const roundingMs = 5

export class Grace {
  /** Infinity stands for the default, which outlasts the run. */
  readonly ms: number

  constructor ({ archiveGraceMs = '' }: Partial<BrokerConfig>) {
    this.ms = archiveGraceMs === '' ? Infinity : archiveGraceMs
  }

  /** Whether an object of this generation and end has had its grace by this date. */
  isOver ({ topic, starts }: History, generation: number, end: number, wallMs: number): boolean {
    const startMs = starts.find(start => start.offset >= end)?.wallMs
    return Math.min(startMs ?? Infinity, topic.endedMs[generation] ?? Infinity) + this.ms <= wallMs + roundingMs
  }
}
