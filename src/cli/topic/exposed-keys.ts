/** Warns when a change of `cleanup.policy` lets retention delete the keys that a topic has kept. */
import { hasCleanupPolicy } from '../../config/topic-config.ts'
import { printNote } from '../terminal/output.ts'

/** A policy is undefined if the client may not read it. */
export function warnOfExposedKeys (topics: string, before: string | undefined, after: string | undefined): void {
  if (before === undefined || after === undefined || !exposesKeys(before, after)) return
  printNote(
    `note: retention now deletes old keys of ${topics}, even their newest values, by retention.ms and ` +
      'retention.bytes; to keep them, set cleanup.policy=compact at once'
  )
}

/** Whether a cleanup.policy change lets retention delete keys: it adds `delete`, or leaves only `delete`. */
function exposesKeys (before: string, after: string): boolean {
  if (!hasPolicy(after, 'delete')) return false
  return !hasPolicy(before, 'delete') || (hasPolicy(before, 'compact') && !hasPolicy(after, 'compact'))
}

export const hasPolicy = (value: string, policy: 'compact' | 'delete'): boolean =>
  hasCleanupPolicy({ 'cleanup.policy': value }, policy)
