/** The log lines about the compaction rounds of one log. A problem that recurs in every round is logged only once. */
import type { Logger } from '../../base/logging/logger.ts'
import type { RoundOutcome } from '../../log/round.ts'

/** @param group  the name of the partition's folder */
export function roundLogger (logger: Logger, group: string, onDamage: () => void): (outcome: RoundOutcome) => void {
  let last: RoundOutcome['state'] | undefined
  let lastUnreadable: number | undefined
  return outcome => {
    const isNew = outcome.state !== last
    last = outcome.state
    if (outcome.state === 'done') {
      const { keys, bytesBefore, bytesAfter, isPartial, tookMs, unreadable } = outcome
      logger.info({ group, keys, bytesBefore, bytesAfter, isPartial, tookMs: Math.round(tookMs) }, 'compacted a log')
      if (unreadable !== undefined && unreadable !== lastUnreadable) {
        logger.warn(
          { group, offset: unreadable },
          'cannot read the records of a batch: compaction keeps it, and all tombstones after it'
        )
      }
      lastUnreadable = unreadable
    } else if (outcome.state === 'damaged') {
      onDamage()
      logger.error({ group, ...outcome.damage }, 'compaction has stopped at a damaged segment; restore the partition')
    } else if (outcome.state === 'full' && isNew) {
      logger.warn({ group }, 'the disk is too full for compaction, which resumes when more is free')
    } else if (outcome.state === 'failed' && isNew) {
      logger.warn({ group, error: outcome.error }, 'a compaction round failed, and will be repeated')
    }
  }
}
