/** The first step of a salvage: uploads the logs of one survivor, as far as the cluster's last backup lacks them. */
import { CheckedReader } from '../../backup/assembly/checked-reader.ts'
import { overlap, type TermRange, without } from '../../backup/assembly/holdings.ts'
import { unlessUnusable } from '../../storage/objects/backup-error.ts'
import { Copier, type CopierOptions } from '../../backup/copy/copier.ts'
import { Draft, emptyCopy } from '../../backup/copy/draft.ts'
import { HistoryCopier } from '../../backup/copy/history-copier.ts'
import type { PartitionCopy, PartitionName } from '../../backup/manifest.ts'
import type { StoredObject } from '../../storage/objects/objects.ts'
import type { LogSource, LogStatus } from '../../backup/source.ts'
import type { Store } from '../../storage/objects/store.ts'
import { systemClock } from '../../base/clock.ts'
import type { NodeId, Term } from '../../base/ids.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { notesOf } from '../../protocol/domain/backup-note.ts'
import { type Inventory, type SalvagedLog, writeInventory } from './inventory.ts'
import { findCluster } from './lost-identity.ts'
import type { FoundPartition, Place, Survivor } from './survivor.ts'

const systemIo = { clock: systemClock, random: cryptoRandom, sleep: (ms: number) => realDelay(ms) }

/**
 * @param onProgress  receives the number of finished partitions, and the bytes that have been copied
 * @param archive  the one inside the survivor's folder. It is copied too, because it would be discarded with that.
 */
export async function uploadSurvivor (
  survivor: Survivor,
  store: Store,
  onProgress: (partitions: number, bytes: number) => void,
  io: CopierOptions['io'] = systemIo,
  archive?: Store
): Promise<{ readonly inventory: Inventory, readonly uploadedBytes: number }> {
  const { directoryId, nodeNumber, founders } = survivor.directory.identity
  const { entries, bounds: { end, lastTerm }, lost, lostEndReason } = await survivor.readMetadata()
  const clusterId = survivor.clusterId ?? await findCluster(store, entries.machine.state)
  let [finished, copiedBytes] = [0, 0]
  const onCopied = (bytes: number): void => {
    copiedBytes += bytes
    onProgress(finished, copiedBytes)
  }
  const openRun = async (source: string): Promise<{ readonly draft: Draft, readonly copier: Copier }> => {
    const draft = await Draft.open({ store, clusterId, io, source, notes: notesOf(entries.machine.state) })
    await draft.dropUnusable()
    return { draft, copier: new Copier(draft, { io, onCopied }) }
  }

  const intact = await openRun(directoryId)
  // Damaged logs get a draft that no run resumes. Otherwise their gaps would stay after the folder has been repaired.
  let damaged: ReturnType<typeof openRun> | undefined
  let spare: typeof damaged
  const begun: Inventory = {
    clusterId,
    directoryId,
    broker: entries.machine.state.brokers.get(nodeNumber as NodeId)?.name ??
      founders.find(({ nodeId }) => nodeId === nodeNumber)?.nodeName ??
      `broker ${nodeNumber ?? `in ${survivor.directory.path}`}`,
    createdMs: io.clock.wallMs(),
    securityMode: await survivor.wasSecured() ? 'on' : 'off',
    metadata: {
      copy: { ...await intact.copier.storeState('metadata', entries.snapshot()), end, lastTerm },
      lost,
      doubt: lostEndReason
    },
    partitions: [],
    isComplete: false
  }
  const begunName = await writeInventory(store, begun)

  const upload = async (
    place: Place,
    found: FoundPartition,
    { draft, copier }: typeof intact
  ): Promise<SalvagedLog> => {
    const { topic, bounds, state, lost, lostEndReason } = found
    const terms = 'terms' in found ? found.terms : []
    const lostTerms = terms.filter(term => lost.some(range => overlap(range, term)))
    const noted = notedBase(draft, { ...place, topic }, terms)
    dropOutdated(draft, { ...place, topic }, found)
    await dropDamaged(draft, { ...place, topic })
    const backedUp = new Set(draft.get({ ...place, topic }).chunks)
    const copy = await copier.finish({ ...place, topic, bounds, log: sourceOf(found), state: async () => state })
    const filled = copy.chunks.filter(chunk => backedUp.has(chunk))
      .map(({ start, end }) => ({ start: Math.max(start, bounds.firstOffset), end }))
    const extended = copy.extended ?? noted
    const histories = new HistoryCopier(draft, copier, archive && (async () => archive))
    const history = await histories.copy(copy, 'history' in found ? found.history : undefined)
    return {
      copy: { ...copy, extended, history },
      lost: lost.flatMap(range => without(range, filled)),
      lostTerms,
      doubt: lostEndReason
    }
  }
  const spares: SalvagedLog[] = []
  const partitions = await intact.copier.map(await survivor.listPartitions(), async place => {
    const [best, other] = await survivor.readPartition(place, entries)
    const log = await upload(
      place,
      best!,
      best!.lost.length === 0 ? intact : await (damaged ??= openRun(uuidHex(io.random)))
    )
    if (other !== undefined && other.bounds.end > (log.lost[0]?.start ?? log.copy.end)) {
      spares.push(await upload(place, other, await (spare ??= openRun(uuidHex(io.random)))))
    }
    onProgress(++finished, copiedBytes)
    return log
  })

  // The drafts stay, to keep pruning from the objects until the salvage is finished.
  const runs = [intact, await damaged, await spare].filter(run => run !== undefined)
  for (const { draft } of runs) await draft.save()
  const inventory = { ...begun, partitions, spares, isComplete: true }
  await writeInventory(store, inventory)
  // Versions of RingMQ before 0.4.0 would take this one for an interrupted salvage.
  await store.remove(begunName).catch(() => {})
  return { inventory, uploadedBytes: runs.reduce((sum, { copier }) => sum + copier.uploadedBytes, 0) }
}

/**
 * Returns the backup that the log continues according to the cluster's note and the log's terms. This proof holds
 * even if damage to either copy keeps the copier from comparing or sharing their batches.
 */
function notedBase (draft: Draft, name: PartitionName, terms: readonly TermRange[]): PartitionCopy['extended'] {
  const { chunks, lastTerm, extended } = draft.get(name)
  const last = chunks.at(-1)
  if (last === undefined || !draft.isNoted(last)) return undefined
  return terms.some(({ term, start, end }) => term === lastTerm && start < last.end && last.end <= end)
    ? extended
    : undefined
}

function sourceOf (found: FoundPartition): LogSource {
  const { batches, lost, bounds: { firstOffset, previousTerm, end } } = found
  const [cleanEnd, purgeEnd] = 'owner' in found ? [found.cleanEnd, found.purgeEnd] : [0, 0]
  // The copier drops a backup's chunks that are much larger than the log, but a damaged log needs them.
  const bytes = lost.length === 0 ? batches.bytes : Infinity
  const status: LogStatus = { firstOffset, end, bytes, cleanEnd, purgeEnd }
  const termAt = (offset: number): Term | undefined =>
    offset === firstOffset - 1 ? previousTerm : batches.termAt(offset)
  return {
    status: async () => status,
    termAt: async offset => termAt(offset),
    read: async (offset, end) => ({
      ...status,
      batches: await batches.read(offset, end),
      previousTerm: termAt(offset - 1)
    })
  }
}

/** Once tombstones are purged, a less compacted copy cannot fill another survivor's holes, whereas this log can. */
function dropOutdated (draft: Draft, name: PartitionName, found: FoundPartition): void {
  const copy = draft.get(name)
  const isOutdated = 'owner' in found && found.purgeEnd > 0 && found.cleanEnd > copy.cleanEnd
  if (isOutdated && found.lost.every(({ start }) => start >= (copy.chunks.at(-1)?.end ?? 0))) draft.set(emptyCopy(copy))
}

/** Downloads what the upload would take over from the store, because the folder may hold the last intact copy of it. */
async function dropDamaged (draft: Draft, name: PartitionName): Promise<void> {
  const reader = new CheckedReader(draft.store)
  const copy = draft.get(name)
  const isUsable = async (object: StoredObject) => await reader.isIntact(object).catch(unlessUnusable) === true
  const state = copy.state !== undefined && await isUsable(copy.state) ? copy.state : undefined
  const areUsable = await Array.fromAsync(copy.chunks, isUsable)
  draft.set({ ...areUsable.includes(false) ? emptyCopy(copy) : copy, state })
}
