import t from 'tap'
import { Tried } from '../../../src/actors/partition/messages.ts'
import { ForwardedRounds } from '../../../src/net/gateway/forwarded-rounds.ts'

t.test('a place in a partition that the broker has not heard of is tried again', async t => {
  const { promise: reply, resolve } = Promise.withResolvers()
  const gateway = {
    metadata: { byId: () => ({ partitions: [{}] }) },
    tell: (_target: unknown, told: unknown) => resolve(told),
    onTimer: () => {}
  }
  const cancel = { from: 0, action: 1, target: 'a' }
  const signals = [cancel, { ...cancel, place: { partition: 1, end: 7 } }]
  new ForwardedRounds(gateway as never).add({ topicId: 't', replyTo: 1, correlation: 1, signals } as never)
  t.match(await reply, { results: [Tried.missed, Tried.unsettled] })
})
