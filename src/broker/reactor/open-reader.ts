/** Makes a thread's segment reader, and gives it its share of the broker's file descriptors and memory. */
import type { Clock } from '../../base/clock.ts'
import { fairShare, type Share } from '../../base/fair-share.ts'
import type { Descriptors } from '../../storage/disk/descriptors.ts'
import type { FileLimits } from '../../storage/log/reading/open-files.ts'
import { SegmentReader } from '../../storage/log/reading/segment-reader.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { ReactorIo } from './reactor-io.ts'
import { keptOpenMax } from './thread-budgets.ts'

/** An open file takes about 2 KiB, so the files take at most a 64th of the memory, as the indexes do. */
const memoryBytesPerFile = 128 * 1024
/** The files that all threads keep open for reading. Further ones are opened for each read. */
const filesMax = 32_768
const indexBytesMax = 32 * 2 ** 20
/** Closing files ends a shortage of descriptors, so the reader must not take them back at once. */
export const shortageMs = 60_000

export function openReader (
  { init, thread, threads }: { readonly init: ReactorInit, readonly thread: number, readonly threads: number },
  { disk, clock, pageCache, descriptors, memory }: Pick<
    ReactorIo,
    'disk' | 'clock' | 'pageCache' | 'descriptors' | 'memory'
  >,
  coldDirectory: string | undefined
): SegmentReader {
  const share = fairShare(init.shares, 'read-files', thread)
  const reader = new SegmentReader({
    disk,
    clock,
    coldDirectory,
    pageCache,
    fileLimits: descriptors && sharedFileLimits(descriptors, share, clock, { threads, memoryBytes: memory.limitBytes }),
    indexBytesMax: Math.min(indexBytesMax, memory.threadShareBytes / 64),
    bufferBytesMax: () => Math.floor(init.config.performanceReadCacheBytes / memory.threads)
  })
  memory.report('caches', () => reader.bufferBytes + reader.indexBytes)
  memory.onPressure(() => reader.shrink())
  return reader
}

/**
 * The readers of all threads share a sixteenth of the descriptors by their use. They keep only a few if the limit is
 * unknown, or once clients and new partitions come near it.
 */
export function sharedFileLimits (
  descriptors: Pick<Descriptors, 'max' | 'kept' | 'briefMax' | 'shortageAt'>,
  share: Share,
  clock: Clock,
  { threads, memoryBytes }: { readonly threads: number, readonly memoryBytes: number }
): FileLimits {
  const { max, kept, briefMax } = descriptors
  const few = keptOpenMax(threads, max)
  const total = max === Infinity ? 0 : Math.min(max / 16, memoryBytes / memoryBytesPerFile, filesMax)
  let shortUntilMs = -Infinity
  return {
    newMax: briefMax,
    lentMax: Math.ceil(Math.max(few, total / threads) / 2),
    keptMax: (held, descriptor = -1) => {
      const nowMs = clock.monotonicMs()
      const shared = share(total, held)
      if (held > few && descriptors.shortageAt(descriptor, 1.5 * kept) !== undefined) shortUntilMs = nowMs + shortageMs
      return nowMs < shortUntilMs ? few : Math.max(few, shared)
    }
  }
}
