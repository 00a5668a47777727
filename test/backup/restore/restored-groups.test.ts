/** How a restore fits committed offsets to the restored logs. */
import t from 'tap'
import { GroupTable } from '../../../src/actors/coordinator/groups/group-table.ts'
import type { Offset, Term, TopicId } from '../../../src/base/ids.ts'
import { rewriteGroups } from '../../../src/backup/restore/restored-groups.ts'

const log = { end: 10 as Offset, visibleEnd: 9 as Offset, lastTerm: 3 as Term }

t.test('an offset from a term without entries keeps its metadata, and one beyond the log does not', async t => {
  const table = new GroupTable()
  const offsets = [[0, 9, 3, 'fits'], [1, 9, 5, 'empty term'], [2, 9, 3, 'no log'], [3, 11, 5, 'beyond']] as const
  table.apply({ kind: 'offsets', id: 'g', at: 0, topics: [['t' as TopicId, offsets]] })
  rewriteGroups(table, (_, partition) => partition === 2 ? undefined : log, 0)
  table.checkInvariants()
  const { partitions } = table.groups.get('g')!.offsets.fetch(null)[0]!
  t.strictSame(
    partitions.map(({ partition, offset, leaderEpoch, metadata }) => [partition, offset, leaderEpoch, metadata]),
    [[0, 9, 3, 'fits'], [1, 9, -1, 'empty term'], [2, 0, -1, ''], [3, 9, -1, '']]
  )
})

t.test('a list of finished messages is dropped if it reaches beyond the log', async t => {
  const table = new GroupTable()
  const offsets = [[0, 5, -1, 'ringmq-done=5:1,3'], [1, 5, -1, 'ringmq-done=5:1,5']] as const
  table.apply({ kind: 'offsets', id: 'g', at: 0, topics: [['t' as TopicId, offsets]] })
  rewriteGroups(table, () => log, 0)
  const { partitions } = table.groups.get('g')!.offsets.fetch(null)[0]!
  t.strictSame(partitions.map(({ offset, metadata }) => [offset, metadata]), [[5, 'ringmq-done=5:1,3'], [5, '']])
})
