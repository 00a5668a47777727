/** Tiered partitions in virtual time, whose jobs run on a store in memory. */
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import type { Test } from 'tap'
import { Archiver } from '../../../../src/actors/partition/archive/archiver.ts'
import { ColdFiles } from '../../../../src/actors/partition/archive/cold-files.ts'
import { ColdReads } from '../../../../src/actors/partition/archive/cold-reads.ts'
import { archiveSpaceLimits } from '../../../../src/actors/partition/archive/free-space.ts'
import { retentionTiming } from '../../../../src/actors/partition/maintenance.ts'
import { offsetQuery, type PartitionConfig } from '../../../../src/actors/partition/messages.ts'
import { checkExistence } from '../../../../src/storage/tiering/comparison.ts'
import { getIndex } from '../../../../src/storage/objects/archive-index.ts'
import type { ArchiveRequests } from '../../../../src/storage/tiering/requests.ts'
import { archiveLimits, failureOf } from '../../../../src/storage/tiering/archive-io.ts'
import { noteGeneration } from '../../../../src/storage/tiering/manifests.ts'
import { remove } from '../../../../src/storage/tiering/removal.ts'
import { UploadWindow } from '../../../../src/storage/tiering/upload-window.ts'
import { check } from '../../../../src/storage/tiering/repair.ts'
import { upload } from '../../../../src/storage/tiering/upload.ts'
import { batchesOf, checkChunk } from '../../../../src/storage/objects/batches.ts'
import { getObject } from '../../../../src/storage/objects/objects.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { partitionFolder } from '../../../../src/protocol/domain/archive.ts'
import { walkBatches } from '../../../../src/storage/log/recovery/scan.ts'
import { baseOffsetOf, isHidden } from '../../../../src/protocol/record/record-batch.ts'
import { MemoryStore } from '../../../backup/memory-store.ts'
import { override } from '../../../support/override.ts'
import { PartitionCluster, type PartitionClusterOptions, type Replying } from '../replicated-kit.ts'

export const tiered = { generation: 1, isEnabled: true, isPaused: false, local: { retentionMs: -1, retentionBytes: 0 } }
export const folder = partitionFolder('000102030405060708090a0b0c0d0e0f', 1, 0)
const jobs: Record<string, Function> = {
  upload,
  index: async ({ store }: { store: MemoryStore }, request: ArchiveRequests['index']) =>
    (await getIndex(store, request.folder, request.row.index)).chunks,
  existence: checkExistence,
  check,
  note: noteGeneration,
  remove
}

/** Returns the names of the partition's chunks and indexes. */
export const objectsIn = (store: MemoryStore): string[] =>
  [...store.objects.keys()].filter(name => name.startsWith(folder)).sort()

/** The disk is full until `hasRoom` says otherwise. */
export function fill (node: Replying, hasRoom: () => boolean): void {
  node.disk.fault = (operation, path) =>
    operation === 'write' && path.endsWith('.log') && !hasRoom() ? 'ENOSPC' : undefined
  node.log.freeBytes = async () => hasRoom() ? 1e12 : 0
}

export async function openSite (t: Test, options: PartitionClusterOptions = {}) {
  override(t, archiveLimits, { chunkBytes: 1000 })
  override(t, archiveSpaceLimits, { floorBytes: 1 << 20 })
  override(t, retentionTiming, { checkMs: 2000 })
  const store = new MemoryStore()
  const random = seededRandom(1)
  const topic: Partial<PartitionConfig> = {}
  /** `queued` may delay the start of a job, and `ended` its result. */
  const hooks = {
    isDown: false,
    storeOf: (_member: number) => store,
    queued: async (_job: string) => {},
    ended: async (_job: string) => {}
  }
  const cluster: PartitionCluster = new PartitionCluster({
    ...options,
    config: { segmentBytesMax: 2000, retentionMs: -1, archive: tiered, ...options.config },
    topic,
    partition: {
      loadArchive: async dependencies => {
        const { disk, member } = cluster.at(dependencies.replica.self)
        const { clock } = cluster.scheduler
        const window = new UploadWindow(clock)
        const run = async (job: string, request: unknown): Promise<any> => {
          if (hooks.isDown) return { failure: { problem: 'unavailable', message: 'down' } }
          try {
            await hooks.queued(job)
            const result = await jobs[job]!({ store: hooks.storeOf(member), disk, random, clock, window }, request)
            await hooks.ended(job)
            return { result }
          } catch (error) {
            return { failure: failureOf(error) }
          }
        }
        const files = new ColdFiles({
          clock,
          directory: '/cold',
          bytesMax: 1 << 20,
          thread: 0,
          threads: 1,
          every: () => assert.fail('these tests read the store directly'),
          search: () => assert.fail('these tests do not search'),
          remove: path => disk.remove(path),
          walkBatches: (...walk) => walkBatches(disk, ...walk),
          onSize: () => {}
        })
        return { archiver: new Archiver(dependencies, run), cold: new ColdReads(dependencies, run, files) }
      }
    }
  })
  // A job is a longer chain of promises than the scheduler waits for.
  const settle = cluster.scheduler.settle.bind(cluster.scheduler)
  cluster.scheduler.settle = async () => {
    await settle()
    await setImmediate()
    await settle()
  }
  await cluster.elected()
  t.teardown(async () => {
    assert.deepEqual(cluster.crashes, [])
    await cluster.close()
  })
  const extentsOf = (node: Replying) => node.state.archive?.committed.rows ?? []
  return {
    cluster,
    store,
    hooks,
    extentsOf,
    statusOf: (node: Replying) => cluster.partitions.get(node.member)!.measures.archiveStatus!,
    configure: (settings: Partial<PartitionConfig>, nodes = cluster.live) => {
      Object.assign(topic, settings)
      for (const node of nodes) node.tell({ kind: 'partition-configured', config: {} })
    },
    /** Writes batches of 400 bytes, of which five fill a segment, and waits for all that follows. */
    write: async (count: number) => {
      await cluster.fill(count, 1, 330)
      await cluster.run(8000)
    },
    start: async (): Promise<number> => {
      const request = { kind: 'list-offset', timestamp: offsetQuery.earliest, leaderEpoch: -1 }
      return (await cluster.call(cluster.leader ?? await cluster.elected(), request)).offset
    },
    /** Returns the offsets of the messages in a replica's extents, and checks each chunk. */
    archived: async (node: Replying): Promise<number[]> => {
      const offsets = []
      for (const extent of extentsOf(node)) {
        for (const chunk of (await getIndex(store, folder, extent.index)).chunks) {
          const bytes = await getObject(store, { ...chunk, name: folder + chunk.name })
          checkChunk(bytes, chunk)
          for (const batch of batchesOf(bytes)) if (!isHidden(batch, 0)) offsets.push(baseOffsetOf(batch, 0))
        }
      }
      return offsets
    }
  }
}
