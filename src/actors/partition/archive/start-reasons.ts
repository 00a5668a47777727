/** How far a tiered log has deleted for each reason. Objects go only for these, never for the start alone. */
import type { Offset } from '../../../base/ids.ts'
import type { StartReason } from '../../../protocol/record/control-record.ts'
import { LogStarts, type LogStartsSnapshot } from '../cleanup/log-starts.ts'

export const removalReasons = ['age', 'size', 'request'] as const satisfies StartReason[]
export type RemovalReason = (typeof removalReasons)[number]
export type StartReasonsSnapshot = readonly LogStartsSnapshot[]

export class StartReasons {
  /** In the order of {@link removalReasons}. */
  readonly all = removalReasons.map(() => new LogStarts())

  constructor (snapshot: StartReasonsSnapshot) {
    for (const [index, starts] of this.all.entries()) starts.restore(snapshot[index]!)
  }

  /** What was deleted before the first entry with a reason counts as requested. */
  static after (starts: LogStarts): StartReasons {
    const reasons = new StartReasons(
      removalReasons.map(reason => reason === 'request' ? starts.snapshot(Infinity) : [0])
    )
    reasons.of('request').agreement = undefined
    return reasons
  }

  commit (highWatermark: Offset): void {
    for (const starts of this.all) starts.commit(highWatermark)
  }

  of (reason: RemovalReason): LogStarts {
    return this.all[removalReasons.indexOf(reason)]!
  }
}
