/** The first step of a salvage: uploads the logs of one survivor, as far as the cluster's last backup lacks them. */
import { Copier, type CopierOptions } from '../../backup/copy/copier.ts'
import { Draft } from '../../backup/copy/draft.ts'
import type { Chunk } from '../../backup/manifest.ts'
import type { LogSource, LogStatus } from '../../backup/source.ts'
import type { Store } from '../../backup/stores/store.ts'
import { systemClock } from '../../base/clock.ts'
import type { NodeId, Offset, Term } from '../../base/ids.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import type { OffsetRange } from './intact-batches.ts'
import { type Inventory, type SalvagedLog, writeInventory } from './inventory.ts'
import type { FoundPartition, Survivor } from './survivor.ts'

const systemPort = { clock: systemClock, random: cryptoRandom, sleep: (ms: number) => realDelay(ms) }

/** @param onProgress  receives the number of finished partitions, and the bytes that have been copied */
export async function uploadSurvivor (
  survivor: Survivor,
  store: Store,
  onProgress: (partitions: number, bytes: number) => void,
  port: CopierOptions['port'] = systemPort
): Promise<{ readonly inventory: Inventory, readonly uploadedBytes: number }> {
  const { directoryId, nodeNumber, founders } = survivor.directory.identity
  const clusterId = survivor.directory.identity.clusterId!
  let [finished, copiedBytes] = [0, 0]
  const onCopied = (bytes: number): void => {
    copiedBytes += bytes
    onProgress(finished, copiedBytes)
  }
  const openRun = async (source: string): Promise<{ readonly draft: Draft, readonly copier: Copier }> => {
    const draft = await Draft.open({ store, clusterId, port, source })
    return { draft, copier: new Copier(draft, { port, onCopied }) }
  }

  const { entries, bounds: { end, lastTerm }, lost, doubt } = await survivor.readMetadata()
  const intact = await openRun(directoryId)
  // Damaged logs get a draft that no run resumes. Otherwise their gaps would stay after the folder has been repaired.
  let damaged: ReturnType<typeof openRun> | undefined
  const begun: Inventory = {
    clusterId,
    directoryId,
    broker: entries.machine.state.brokers.get(nodeNumber as NodeId)?.name ??
      founders.find(({ nodeId }) => nodeId === nodeNumber)?.nodeName ?? `broker ${nodeNumber}`,
    createdMs: port.clock.wallMs(),
    securityMode: await survivor.wasSecured() ? 'on' : 'off',
    metadata: {
      copy: { ...await intact.copier.storeState('metadata', entries.snapshot()), end, lastTerm },
      lost,
      doubt
    },
    partitions: [],
    isComplete: false
  }
  await writeInventory(store, begun)

  const partitions = await intact.copier.map(await survivor.listPartitions(), async (place): Promise<SalvagedLog> => {
    const found = await survivor.readPartition(place, entries)
    const { topic, bounds, state, lost, doubt } = found
    const { draft, copier } = lost.length === 0 ? intact : await (damaged ??= openRun(uuidHex(port.random)))
    const backedUp = new Set(draft.get({ ...place, topic }).chunks)
    const copy = await copier.finish({ ...place, topic, bounds, log: sourceOf(found), state: async () => state })
    onProgress(++finished, copiedBytes)
    return { copy, lost: outside(lost, copy.chunks.filter(chunk => backedUp.has(chunk)), bounds.firstOffset), doubt }
  })

  // The drafts stay, to keep pruning from the objects until the salvage is finished.
  const runs = damaged === undefined ? [intact] : [intact, await damaged]
  for (const { draft } of runs) await draft.save()
  const inventory = { ...begun, partitions, isComplete: true }
  await writeInventory(store, inventory)
  return { inventory, uploadedBytes: runs.reduce((sum, { copier }) => sum + copier.uploadedBytes, 0) }
}

function sourceOf (found: FoundPartition): LogSource {
  const { batches, lost, bounds: { firstOffset, previousTerm, end } } = found
  const [cleanEnd, purgeTo] = 'owner' in found ? [found.cleanEnd, found.owner.purgeTo] : [0, 0]
  // The copier drops a backup's chunks that are much larger than the log, but a damaged log needs them.
  const bytes = lost.length === 0 ? batches.bytes : Infinity
  const status: LogStatus = { firstOffset, end, bytes, cleanEnd, purgeEnd: Math.min(purgeTo, cleanEnd) }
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

/** Returns the parts of the ranges that the contiguous chunks do not cover from `firstOffset` on. */
function outside (ranges: readonly OffsetRange[], chunks: readonly Chunk[], firstOffset: Offset): OffsetRange[] {
  const [from, to] = [Math.max(firstOffset, chunks[0]?.start ?? 0), chunks.at(-1)?.end ?? firstOffset]
  return ranges
    .flatMap((
      { start, end }
    ) => [{ start, end: Math.min(end, from) as Offset }, { start: Math.max(start, to) as Offset, end }])
    .filter(({ start, end }) => start < end)
}
