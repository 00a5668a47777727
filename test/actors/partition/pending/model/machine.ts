/** The classes of pending messages, with small changes to their text. */
import { type Change, makeVariant } from '../../../../support/variants.ts'
import type { PendingClass } from './site.ts'

/** Bounds that a short way can reach. */
const smallBounds: readonly Change[] = [
  { file: 'deliveries.ts', find: 'const deliveriesMax = 2', replace: 'const deliveriesMax = 1' },
  { file: 'entries.ts', find: 'const bytesMin = 4096', replace: 'const bytesMin = 512' },
  { file: 'slots.ts', find: 'const sizeMin = 64', replace: 'const sizeMin = 1' },
  // The disks of the model never fill.
  { file: 'disk-space.ts', find: 'const validMs = 2000', replace: 'const validMs = Infinity' },
  { file: 'relocation.ts', find: 'const typicalEntryBytes = 56', replace: 'const typicalEntryBytes = 0' },
  { file: 'log-replay.ts', find: 'unsavedBytesMax: 1 << 20', replace: 'unsavedBytesMax: 0' }
]

/** The model sees the private state of these alone. */
const modules = [
  'storage/pending',
  'actors/partition/pending',
  'base/collections/heap.ts',
  'replication/replica/read-index-queue.ts'
]

let plain: PendingClass | undefined

export async function loadPending (changes: readonly Change[] = []): Promise<PendingClass> {
  if (changes.length === 0 && plain !== undefined) return plain
  const load = makeVariant(modules, [...smallBounds, ...changes])
  const { PendingMessages } = await load<{ readonly PendingMessages: PendingClass }>(
    'actors/partition/pending/pending-messages.ts'
  )
  if (changes.length === 0) plain = PendingMessages
  return PendingMessages
}
