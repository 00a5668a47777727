/** Without a given retention, offsets stay until a full coordinator or quota needs their room. */
import t from 'tap'
import { unlimitedMemory } from '../../../../src/actors/common/state-memory.ts'
import type { GroupConfig } from '../../../../src/actors/coordinator/groups/group-config.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { QuotaIndex, type StoredQuota } from '../../../../src/protocol/domain/prefix-quota.ts'
import { LogKit } from './log-kit.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE: refused } = ErrorCode
const dayMs = 86_400_000

function open (config: Partial<GroupConfig>, ...quotas: StoredQuota[]) {
  const evicted: string[] = []
  const index = new QuotaIndex({ version: 1, quotas })
  const expiryReports = { expiring: () => {}, expired: () => {}, evicted: (id: string) => evicted.push(id) }
  const memory = { isShort: false }
  const stateMemory = { ...unlimitedMemory, quotas: () => index, isShortAnywhere: () => memory.isShort }
  const kit = new LogKit(config, { expiryReports, stateMemory })
  /** Lets each group commit, and then as many days pass. */
  const use = (days: number, ...groupIds: string[]): void => {
    for (const groupId of groupIds) kit.commit({ groupId })
    kit.now += days * dayMs
    kit.advance(0)
  }
  return { kit, evicted, memory, use }
}

t.test('a group keeps its offsets for a year, while there is room', async t => {
  const { kit, use } = open({})
  use(365, 'g')
  use(1, 'new')
  t.same(kit.committed(), ['t-0=5'])
})

t.test('a full coordinator evicts the longest idle group, but none that was active within a week', async t => {
  const { kit, evicted, use } = open({ groupsMax: 3 })
  use(1, 'second', 'first')
  use(2, 'second')
  use(6, 'recent')
  t.same(['a', 'b', 'c'].map(groupId => kit.commit({ groupId })), [NONE, NONE, refused])
  t.same(evicted, ['first', 'second'])
})

t.test('a quota evicts only its own groups, and only if that makes room', async t => {
  const { evicted, use } = open({}, { name: 'shop-*', limits: { groups: 2 } })
  use(1, 'other')
  use(8, 'shop-1')
  use(0, 'shop-2', 'shop-3', 'shop-4')
  t.same(evicted, ['shop-1'])
  use(8, 'shop-3', 'shop-4')
  use(0, 'shop-3', 'shop-4', 'shop-5')
  t.same(evicted, ['shop-1'], 'the two active groups fill the quota')
})

t.test('a coordinator that runs out of bytes evicts for the growth of another group', async t => {
  const { kit, evicted, use } = open({ bytesMax: 8000 })
  use(8, 'idle')
  for (let partition = 0; partition < 1000 && evicted.length === 0; partition++) {
    if (kit.commit({ partition }) !== NONE) return t.fail('a commit was refused')
  }
  t.same(evicted, ['idle'])
})

t.test('a coordinator evicts long before it is full, while memory is short', async t => {
  const { evicted, memory, use } = open({ bytesMax: 8000 })
  use(8, 'idle', 'g')
  use(0, 'g')
  t.same(evicted, [])
  memory.isShort = true
  use(0, 'g')
  t.same(evicted, ['idle'])
})

t.test('a commit that is under way keeps its group from being evicted', async t => {
  const { kit, evicted, use } = open({ groupsMax: 1 })
  use(8, 'g')
  kit.commits = false
  const topics = [{ id: 't' as never, partitions: [{ partition: 0, offset: 6, leaderEpoch: 0, metadata: null }] }]
  for (const groupId of ['g', 'new']) {
    kit.send({ kind: 'offset-commit', groupId, generation: -1, memberId: '', instanceId: null, topics })
  }
  kit.commits = true
  kit.commitAll()
  t.same([evicted, kit.committed(), kit.committed('new')], [[], ['t-0=6'], []])
})

t.test('with a retention of -1, offsets stay, and a full coordinator evicts as without one', async t => {
  const { kit, evicted, use } = open({ groupsMax: 1, offsetsRetentionMs: -1 })
  use(365, 'g')
  t.same(kit.committed(), ['t-0=5'])
  use(0, 'new')
  t.same(evicted, ['g'])
})

t.test('a given retention is not cut short', async t => {
  const { kit, use } = open({ groupsMax: 1, offsetsRetentionMs: 60 * dayMs })
  use(30, 'g')
  t.equal(kit.commit({ groupId: 'new' }), refused)
})
