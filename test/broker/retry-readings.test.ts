import t from 'tap'
import { readRetries } from '../../src/broker/sampling/retry-readings.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { Gateway } from '../../src/net/gateway/gateway.ts'
import { undeliverable } from '../../src/runtime/actor.ts'

const counted = { errorCode: ErrorCode.NONE, pending: 5 }
const group = { groupId: 'billing', members: 1, idleMs: 0, retriesInPlace: 1, topics: [] }
const topics = ['orders.billing.retry', 'orders.billing.dlq', 'other.retry'].map(name => ({
  name,
  id: '0'.repeat(32),
  config: { 'ringmq.retry.of': 'orders/billing' },
  partitions: [{ leader: 1, actor: 7 }, { leader: 2 }]
}))

/** Reads on broker 1, which leads the first partition of each topic. */
async function read (remoteReply: object, hasTime = true) {
  const kinds: string[] = []
  const gateway = {
    metadata: { cluster: { self: 1, brokers: [{ nodeId: 2, member: 2 }] }, topics: () => topics },
    callAsync: async (_: number, { kind }: { kind: string }) => {
      kinds.push(kind)
      return kind === 'ask-partition' ? remoteReply : counted
    }
  } as unknown as Gateway
  return { kinds, count: (await readRetries(gateway, [group], () => hasTime)).get('billing') }
}

t.test('the partitions of the retry topic and the retries in place add up', async t => {
  t.equal((await read(counted)).count, 2 * counted.pending + group.retriesInPlace)
})

t.test('a leader is silent or deposed: the count is unknown, so that an alert does not end', async t => {
  t.same((await read(undeliverable(0, 'expired'))).count, NaN)
  t.same((await read({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, pending: 0 })).count, NaN)
})

t.test('no request is sent when the time is up', async t => {
  t.same(await read(counted, false), { kinds: [], count: NaN })
})
