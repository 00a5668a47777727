/** How long objects stay after their deletion, by plain rules over the setting that the brokers agree on. */
import type { BrokerConfig } from '../../../src/config/config.ts'
import { bucketUrl } from './bucket.ts'
import type { History, Start } from './history.ts'

/** Manifests count whole milliseconds. */
const roundingMs = 5

export class Grace {
  readonly setMs: number
  /** Whether what expires by age has the default of a day, which outlasts the run. */
  readonly #keepsExpired: boolean

  constructor ({ archiveGraceMs, archiveStore }: Partial<BrokerConfig>) {
    this.setMs = archiveGraceMs || 0
    this.#keepsExpired = archiveGraceMs === '' && archiveStore === bucketUrl
  }

  /** Whether the objects below this start must go within the run. */
  endsFor ({ byAge }: Start): boolean {
    return !this.#keepsExpired || byAge === 'no'
  }

  /** Whether an object of this generation and end has had its grace by this date. */
  isOver ({ topic, starts, deletionEnd }: History, generation: number, end: number, wallMs: number): boolean {
    const isKept = ({ byAge }: Start): boolean => this.#keepsExpired && byAge === 'yes' && end > deletionEnd
    const startMs = starts.find(start => start.offset >= end && !isKept(start))?.wallMs
    return Math.min(startMs ?? Infinity, topic.endedMs[generation] ?? Infinity) + this.setMs <= wallMs + roundingMs
  }
}
