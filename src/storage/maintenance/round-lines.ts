/** The log lines about the compaction rounds of one log. A problem that recurs in every round is logged only once. */
import type { Logger } from '../../base/logging/logger.ts'
import type { RoundOutcome } from '../log/compaction/round.ts'

interface LogName {
  /** The name of the partition's folder. */
  readonly group: string
  readonly topic: string | undefined
  readonly partition: number
}

export function roundLogger (logger: Logger, name: LogName): (outcome: RoundOutcome) => void {
  let last: RoundOutcome['state'] | undefined
  let lastUnreadable: number | undefined
  return outcome => {
    const isNew = outcome.state !== last
    last = outcome.state
    if (outcome.state === 'done') {
      const { keys, bytesBefore, bytesAfter, isPartial, tookMs, unreadable } = outcome
      logger.info({ ...name, keys, bytesBefore, bytesAfter, isPartial, tookMs: Math.round(tookMs) }, 'compacted a log')
      if (unreadable !== undefined && unreadable !== lastUnreadable) {
        logger.warn(
          { ...name, offset: unreadable },
          'cannot read the records of a batch: compaction keeps it, and all tombstones after it'
        )
      }
      lastUnreadable = unreadable
    } else if (outcome.state === 'damaged') {
      logger.error(
        { ...name, ...outcome.damage },
        'compaction has stopped at a damaged segment; see docs/operations/damaged-data.md'
      )
    } else if (outcome.state === 'full' && isNew) {
      logger.warn({ ...name }, 'the disk is too full for compaction, which resumes when more is free')
    } else if (outcome.state === 'failed' && isNew) {
      logger.warn({ ...name, error: outcome.error }, 'a compaction round failed, and will be repeated')
    }
  }
}
