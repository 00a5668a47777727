/**
 * The one step that removes archived messages. It records the committed deletions in the store, then removes what has
 * had its grace. It goes by the objects' names alone, so that it also finds those of interrupted uploads.
 *
 * A copy of the cluster suspends removal only once one of the two has uploaded beyond the other's log. For a deleted
 * topic, the controller waits 15 s for a leader's missing end mark, and then goes ahead. A deletion without a grace
 * also removes older objects that are still in their day.
 */
import { forEach } from '../../base/overlap.ts'
import { endInName } from '../../protocol/domain/archive.ts'
import { type DeletionsManifest, manifestsFolder } from '../objects/archive-manifests.ts'
import { StoreFull } from '../objects/backup-error.ts'
import { EndMarks } from '../objects/end-marks.ts'
import { planRemoval } from './grace.ts'
import { ArchiveError, archiveLimits, type ArchiveIo } from './archive-io.ts'
import { ManifestFolder } from './manifests.ts'
import type { ArchiveRequests, ArchiveResults, RemovalFacts } from './requests.ts'

type Io = Pick<ArchiveIo, 'store' | 'clock' | 'random'>
type Result = ArchiveResults['remove']

const everything = Number.MAX_SAFE_INTEGER

export async function remove (
  io: Io,
  { folder, end = everything, facts }: ArchiveRequests['remove']
): Promise<Result> {
  if (facts === undefined) return await removeAll(io, (await survey(io, folder, at => at <= end)).names)
  const manifests = await ManifestFolder.open<DeletionsManifest>(io, facts.generation ? `${folder}all/` : folder)
  const marks = facts.generation
    ? await EndMarks.read(io.store, '', folder)
    : new EndMarks(io.store, '', manifests.names)
  checkSuspension(io, marks)
  const plan = planRemoval(manifests.held, end, facts)
  const { names, ends, returned } = await survey(io, folder, plan.isDue, plan.isReturned)
  // A folder without any trace of this topic may be a mount point, which must stay empty.
  if (ends.size + marks.names.length === 0) return { isComplete: true }
  const isDoubted = await compareEnds(folder, ends, marks, facts) ||
    (plan.isAhead && facts.log?.foreignEnd === undefined)
  if (isDoubted) return { isComplete: false, doubtedEnd: ends.get(folder) ?? 0 }
  checkSuspension(io, marks)

  const { before, after, waitMs, hasCounted, mayRemoveReturned } = plan.withReturned(returned.count)
  const due = mayRemoveReturned ? names.concat(returned.names) : names
  try {
    const topic = facts.generation?.unwritten
    if (topic !== undefined) await (await ManifestFolder.open(io, `${folder}topic/`)).write(topic)
    await manifests.write(due.length > 0 ? before : after)
  } catch (error) {
    // A full store takes the manifest only after the removal.
    if (!(error instanceof StoreFull)) throw error
    const advice = waitMs === undefined ? '' : '; to remove its deleted messages now, set archive.grace to 0'
    if (due.length === 0) throw new ArchiveError('unavailable', error.message + advice, 'full')
  }
  if (!(await removeAll(io, due)).isComplete) return { isComplete: false, manifest: manifests.name }
  await manifests.write(after)
  if (waitMs === undefined && facts.generation?.isLast) return await remove(io, { folder: manifestsFolder + folder })
  return { isComplete: true, manifest: manifests.name, hasCounted, waitMs }
}

/** Lists a limited number of the objects that each test picks by their ends, and where each partition's objects end. */
async function survey ({ store }: Io, folder: string, isDue: (end: number) => boolean, isReturned?: typeof isDue) {
  const [names, ends] = [[] as string[], new Map<string, number>()]
  const returned = { names: [] as string[], count: 0 }
  for await (const { name } of store.list(folder)) {
    const parent = name.slice(0, name.lastIndexOf('/') + 1)
    const end = Math.min(endInName(name.slice(parent.length)), everything)
    ends.set(parent, Math.max(ends.get(parent) ?? 0, end < everything ? end : 0))
    if (isDue(end)) {
      if (names.length < archiveLimits.removedObjects) names.push(name)
    } else if (isReturned?.(end) && returned.count++ < archiveLimits.removedObjects) returned.names.push(name)
  }
  return { names, ends, returned }
}

/** Marks the partitions whose objects reach beyond their logs. Returns true if it is too early to tell. */
async function compareEnds (
  folder: string,
  ends: ReadonlyMap<string, number>,
  marks: EndMarks,
  { log, generation }: RemovalFacts
): Promise<boolean> {
  if (log?.foreignEnd !== undefined) {
    if (log.foreignEnd > Math.max(0, marks.end(folder, 'accepted'))) await marks.add(folder, 'foreign', log.foreignEnd)
    return false
  }
  for (const [partition, end] of ends) {
    const logEnd = log?.end ?? marks.end(partition, 'last')
    if (end <= Math.max(0, logEnd, marks.end(partition, 'accepted'))) continue
    if (generation?.awaitsLeaders !== false) return true
    // Without a leader at its end, nothing is known about a partition's log.
    if (logEnd >= 0) await marks.add(partition, 'foreign', end)
  }
  return false
}

function checkSuspension ({ store }: Io, { suspended: [partition] }: EndMarks): void {
  if (partition === undefined) return
  throw new ArchiveError(
    'copied',
    `removal is suspended, because ${store.url}/${partition} has held uploads beyond the end of its log; ` +
      'stop any copy of this cluster that uses the same store, take back any history that you need with ' +
      '"ringmq backup replay --archive", and then run "ringmq archive resume"'
  )
}

async function removeAll ({ store, clock }: Io, names: readonly string[]): Promise<Result> {
  const endMs = clock.monotonicMs() + archiveLimits.jobMs
  let isComplete = names.length < archiveLimits.removedObjects
  await forEach(names, archiveLimits.removalsAtOnce, async name => {
    if (clock.monotonicMs() > endMs) isComplete = false
    else await store.remove(name)
  })
  return { isComplete }
}
