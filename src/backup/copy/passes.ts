/**
 * Kafka does not report which tombstones it has removed, but keeps each for `delete.retention.ms` after it has removed
 * the key's values. A copy that keeps up with the log within half of that time therefore misses no deletion.
 *
 * Only `backup compare --full` notices if the setting is lowered and raised again between two runs.
 */
import type { Pass } from '../manifest.ts'

/**
 * Whether Kafka may have removed a tombstone that the copy lacks. The setting may have changed between the two passes,
 * and a clock that was set back leaves the age unknown. Each replica is compacted by itself, so another one may long
 * have removed the tombstones that an unfinished first pass still needs.
 */
export function isOverdue (last: Pass | undefined, present: Pass, wallMs: number): boolean {
  const tombstoneMs = Math.min(last?.tombstoneMs ?? Infinity, present.tombstoneMs ?? Infinity)
  const ageMs = wallMs - (last?.wallMs ?? 0)
  const hasMoved = last?.leaderId !== undefined && last.leaderId !== present.leaderId
  return tombstoneMs < Infinity && (hasMoved || ageMs < 0 || ageMs >= tombstoneMs / 2)
}
