/** Which logs of a deleted topic tell the store where they ended. */
import t from 'tap'
import type { RunArchiveJob } from '../../../src/storage/tiering/requests.ts'
import type { PartitionIndex, TopicId } from '../../../src/base/ids.ts'
import { ClosedLogs } from '../../../src/broker/archive/closed-logs.ts'
import type { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'

function notesOf (log: { isNew: boolean, logEndOffset: number }): unknown[] {
  const notes: unknown[] = []
  const metadata = { hasSeenController: true, byId: () => undefined }
  const run = async (_job: string, request: unknown) => notes.push(request)
  const replica = { readable: true, log: { ...log, config: { archive: { isEnabled: true, generation: 1 } } } }
  new ClosedLogs(() => metadata as unknown as MetadataCache, run as unknown as RunArchiveJob)
    .add('aa' as TopicId, 0 as PartitionIndex, replica as unknown as Replica)
  return notes
}

t.test('a restart creates the log of a deleted topic anew, before it has replayed the deletion', async t => {
  t.same(notesOf({ isNew: true, logEndOffset: 0 }), [])
})

t.test('any other log marks its end, even the empty one of a copied data folder', async t => {
  t.same(notesOf({ isNew: false, logEndOffset: 0 }), [{ folder: 'aa-1/0/', logEnd: 0 }])
  t.same(notesOf({ isNew: true, logEndOffset: 5 }), [{ folder: 'aa-1/0/', logEnd: 5 }])
})
