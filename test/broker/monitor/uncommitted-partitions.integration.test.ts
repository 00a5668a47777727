/** The alerts about unread messages cover the partitions in which a client of Kafka has committed nothing. */
import t from 'tap'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { syncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { openNumbers } from '../../client/consumer-kit.ts'
import { eventually } from '../../support/until.ts'
import { metricsText } from '../kit.ts'
import { fromCoordinator } from '../retries.ts'

t.test('messages count from when a group was active, unless its partitions are assigned by hand', async t => {
  const { broker, client, raw } = await openNumbers(t, 2, { clock: 'manual', monitorIntervalMs: 100 })
  const send = async () =>
    await client.producer().send({ topic: 'numbers', partition: 1, value: 'a', timestamp: broker.clock.now })
  const commit = async (groupId: string) => {
    const topics = [{ name: 'numbers', partitions: [{ index: 0, committedOffset: 0, committedMetadata: '' }] }]
    await fromCoordinator(async () =>
      (await raw.call(offsetCommit, 8, { groupId, memberId: '', topics })).topics[0]!.partitions[0]!
    )
  }
  const join = async (groupId: string): Promise<string> => {
    const metadata = Buffer.from('\0\x03\0\0\0\x01\0\x07numbers\xff\xff\xff\xff', 'latin1')
    const timeouts = { sessionTimeoutMs: 300_000, rebalanceTimeoutMs: 300_000 }
    const member = { groupId, ...timeouts, protocolType: 'consumer', protocols: [{ name: 'range', metadata }] }
    const { memberId, generationId } = await fromCoordinator(async () =>
      await raw.call(joinGroup, 3, { ...member, memberId: '' })
    )
    const assignments = [{ memberId, assignment: new Uint8Array(5) }]
    await raw.call(syncGroup, 3, { groupId, generationId, memberId, assignments })
    return memberId
  }
  await client.admin().getGroupInfo('idle') // waits for the coordinator
  await send()
  await broker.clock.advance('1s')
  await commit('by-hand')
  await raw.call(leaveGroup, 3, { groupId: 'stopped', members: [{ memberId: await join('stopped') }] })
  await commit('stopped')
  await join('idle')
  await eventually(t, async () => await metricsText(broker), 'lost_offsets{consumergroup="idle"} 0')
  await send()
  await send()

  const summaries = async () =>
    (await client.admin().listAlerts()).firing.filter(({ rule }) => /^Un(read|finished)/.test(rule))
      .map(({ summary }) => summary).sort()
  const groups = ['idle', 'stopped']
  await broker.clock.advance('4d')
  await eventually(
    t,
    summaries,
    groups.map(group => RegExp(`^Group ${group} .* 57 % of the retention of topic numbers$`))
  )
  await client.admin().deleteRecords('numbers', { 1: 3 })
  await eventually(
    t,
    summaries,
    groups.map(group => `${group} has lost up to 2 unfinished messages to deletion in topic numbers`)
  )
})
