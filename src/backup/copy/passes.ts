/**
 * Kafka does not report which tombstones it has removed, but keeps each for `delete.retention.ms` after it has removed
 * the key's values. A copy that keeps up with the log within half of that time therefore misses no deletion.
 */
import type { Pass } from '../manifest.ts'

/**
 * Whether Kafka may have removed a tombstone that the copy lacks. The setting may have changed between the two passes,
 * and a clock that was set back leaves the age unknown.
 */
export function isOverdue (last: Pass | undefined, present: Pass, wallMs: number): boolean {
  const tombstoneMs = Math.min(last?.tombstoneMs ?? Infinity, present.tombstoneMs ?? Infinity)
  const ageMs = wallMs - (last?.wallMs ?? 0)
  return tombstoneMs < Infinity && (ageMs < 0 || ageMs >= tombstoneMs / 2)
}
