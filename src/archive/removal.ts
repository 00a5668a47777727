/** Removes objects by their names alone, so that it also finds those of interrupted uploads. */
import { endInName } from '../domain/archive.ts'
import { archiveLimits, type JobPorts } from './job-ports.ts'
import type { ArchiveRequests, ArchiveResults } from './requests.ts'

export async function remove (
  { store, clock }: Pick<JobPorts, 'store' | 'clock'>,
  { folder, end = Infinity }: ArchiveRequests['remove']
): Promise<ArchiveResults['remove']> {
  const names: string[] = []
  for await (const { name } of store.list(folder)) {
    if (endInName(name.slice(folder.length)) <= end && names.push(name) === archiveLimits.removedObjects) break
  }
  const endMs = clock.monotonicMs() + archiveLimits.jobMs
  for (const name of names) {
    if (clock.monotonicMs() > endMs) return { isComplete: false }
    await store.remove(name)
  }
  return { isComplete: names.length < archiveLimits.removedObjects }
}
