/** The function that runtime/threads/offload.ts calls on the archive's helper thread, for many requests at a time. */
import { type ArchiveCall, ArchiveService } from '../../storage/tiering/archive-service.ts'
import type { ArchiveJob, ArchiveOutcome } from '../../storage/tiering/requests.ts'
import { isBucketUrl, openStore } from '../../storage/objects/open-store.ts'
import type { S3Retries } from '../../storage/objects/s3-store.ts'
import { systemClock } from '../../base/clock.ts'
import { memoryUses } from '../../runtime/metrics/memory-uses.ts'
import { ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { checkVersion } from '../load-late.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { RealDisk } from '../../storage/disk/real-disk.ts'
import { nodeScheduler } from '../../runtime/actors/scheduler.ts'
import { MemoryBoard } from '../../runtime/memory-board.ts'
import { MemoryPressure } from '../../runtime/threads/memory-pressure.ts'
import { lowerThreadPriority } from '../../runtime/threads/low-priority.ts'

/** Every call carries this, because it may be the first one of a thread that replaces a dead one. */
export interface HelperSetup {
  readonly version: string
  readonly url: string
  /** Undefined for the default folder, which comes and goes with the data folder. */
  readonly pointerPath: string | undefined
  readonly clusterId: string
  readonly poolSize: number
  readonly metrics: SharedArrayBuffer
  readonly memoryBoard: SharedArrayBuffer
}

/** Partitions repeat what has failed, so the store gives up soon and lets them report the cause. */
const retries: S3Retries = { attemptsMax: 3, backOff: { firstMs: 100, msMax: 1000 }, idleMs: 10_000 }

/** What the chunks of all slots can take. Allocations would block clients while a store hangs, so jobs adapt. */
const chunksBytesMax = 160 * 2 ** 20

let service: ArchiveService | undefined
let checkMemory: (() => void) | undefined

export async function run (
  { setup, call }: { readonly setup: HelperSetup, readonly call: ArchiveCall }
): Promise<ArchiveOutcome<ArchiveJob>> {
  return await (service ??= openService(setup)).run(call).finally(checkMemory)
}

function openService (
  { version, url, pointerPath, clusterId, poolSize, metrics: words, memoryBoard }: HelperSetup
): ArchiveService {
  checkVersion(version)
  lowerThreadPriority()
  // The main thread never writes the archive's metrics, so each of its counters still has one writer.
  const counters = new ThreadCounters(words, 0)
  const board = new MemoryBoard(memoryBoard)
  const pressure = new MemoryPressure(board, undefined, undefined)
  checkMemory = () => {
    pressure.check()
    counters.set(metrics.memoryUseBytes, pressure.bytes, memoryUses.indexOf('archive'))
  }
  board.listen(checkMemory)
  return new ArchiveService({
    openStore: signal => openStore(url, { create: true, retries, signal }),
    clusterId,
    folderRequestsMax: isBucketUrl(url) ? undefined : Math.max(1, Math.floor(poolSize / 4)),
    pointerPath: isBucketUrl(url) ? undefined : pointerPath,
    later: nodeScheduler.later,
    metrics: counters,
    isMemoryShort: () => board.spareBytes < chunksBytesMax,
    disk: new RealDisk({ syncsMax: 1, readsMax: 1, restMax: 1 }),
    random: cryptoRandom,
    clock: systemClock
  })
}
