/**
 * Relates a repair to the earlier ones of the same backup. A repair's id is one millisecond after that of the original,
 * or of its latest repair, so the ids show which backups form a series. An original that is whole again is published
 * anew, so that a repair with losses is no longer the newest.
 */
import { holesIn, without } from '../../backup/assembly/holdings.ts'
import type { ListedBackup } from '../../backup/catalog.ts'
import { allLogs, derivedKinds, logOf, type Loss } from '../../backup/losses.ts'
import type { Manifest } from '../../backup/manifest.ts'
import { timeInId } from '../../backup/names.ts'

/**
 * Returns the ids of an original and of its latest repair, given that of the original or of any repair.
 * @param backups  the cluster's backups, oldest first
 * @param read  returns undefined for a damaged manifest
 */
export async function seriesOf (
  id: string,
  backups: readonly ListedBackup[],
  read: (backup: ListedBackup) => Promise<Manifest | undefined>
): Promise<{ readonly originalId: string, readonly latestId: string }> {
  const continuesSeries = async (index: number): Promise<boolean> => {
    const [previous, backup] = [backups[index - 1], backups[index]]
    if (previous === undefined || backup === undefined || timeInId(backup.id) > timeInId(previous.id) + 1) return false
    return ((await read(backup))?.origin ?? 'repair') === 'repair'
  }
  let first = backups.findIndex(backup => backup.id === id)
  let last = first
  while (await continuesSeries(first)) first--
  while (await continuesSeries(last + 1)) last++
  return { originalId: backups[first]?.id ?? id, latestId: backups[last]?.id ?? id }
}

/** Whether one repair of a backup has all that another has, and more. */
export const losesLess = (one: Manifest, other: Manifest): boolean => losesAll(other, one) && !losesAll(one, other)

/** Whether the first repair lacks everything that the second lacks. */
function losesAll ({ losses: own = [] }: Manifest, { losses: others = [] }: Manifest): boolean {
  const lostManifests = (losses: readonly Loss[]): number =>
    losses.filter(({ topic }) => topic === allLogs.topic).length
  if (lostManifests(own) !== lostManifests(others)) return lostManifests(own) > lostManifests(others)
  const byLog = Map.groupBy(own, logOf)
  return others.every(loss => {
    const listed = byLog.get(logOf(loss)) ?? []
    if (derivedKinds.includes(loss.kind) || listed.some(({ kind }) => kind === 'partition')) return true
    if (loss.kind === 'offsets') return without(loss.offsets!, holesIn(listed)).length === 0
    return listed.some(({ text }) => text === loss.text)
  })
}
