/** What ACL changes and quotas do to a share consumer that is already fetching. */
import t, { type Test } from 'tap'
import { Operation, ResourceType } from '../../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'
import { isAssigned, setting } from '../../system/kafka-clients/answers/member-probes.ts'
import { until } from '../../support/until.ts'
import { openSecuredBroker, securityFolder } from '../kit.ts'
import { allowing, connectAs, createAcls, createUsers, deleteAcls } from '../raw-users.ts'

const folder = await securityFolder(t)
const broker = await openSecuredBroker(t, folder, { threads: 1 })
const admin = await connectAs('admin', broker.address, folder)
t.teardown(() => admin.close())

/** Returns a function that continues the share session of a new member. User, group and topic have the same name. */
async function openMember (t: Test, name: string) {
  const topicId = await createTopic(admin, name, 1)
  await createUsers(admin, [name])
  await createAcls(
    admin,
    [ResourceType.Topic, ResourceType.Group].map(type => allowing(name, Operation.Read, name, type))
  )
  await admin.call(apis.incrementalAlterConfigs, 1, setting(name, 'share.auto.offset.reset', 'earliest'))
  const client = await connectAs(name, broker.address, folder)
  t.teardown(() => client.close())
  const member = { groupId: name, memberId: 'first' }
  const join = { ...member, memberEpoch: 0, subscribedTopicNames: [name] }
  await until(async () => isAssigned(await client.call(apis.shareGroupHeartbeat, 1, join)))
  let epoch = 0
  const fetch = async (maxWaitMs: number, ...accepted: number[]) => {
    const acknowledgementBatches = accepted.map(offset => (
      { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [AcknowledgeType.accept] }
    ))
    const topics = epoch === 0 || accepted.length > 0
      ? [{ topicId, partitions: [{ index: 0, acknowledgementBatches }] }]
      : []
    const request = { ...member, shareSessionEpoch: epoch++, maxWaitMs, maxRecords: 10, topics }
    const response = await client.call(apis.shareFetch, 2, request)
    return { ...response, acquiredRecords: [], ...response.topics[0]?.partitions[0] }
  }
  await fetch(0)
  return fetch
}

const revocations = [
  ['topic', ResourceType.Topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
  ['group', ResourceType.Group, ErrorCode.GROUP_AUTHORIZATION_FAILED]
] as const

for (const [name, type, errorCode] of revocations) {
  t.test(`losing the right on the ${name} ends a waiting fetch, and denies the session until it returns`, async t => {
    const fetch = await openMember(t, name)
    const acl = allowing(name, Operation.Read, name, type)
    const waiting = fetch(300_000)
    await deleteAcls(admin, [acl])
    t.same((await waiting).acquiredRecords, [])
    await append(admin, name, 0, batchOf(['secret']))
    const denied = await fetch(300_000)
    t.same([denied.errorCode, denied.acquiredRecords], [errorCode, []])
    if (type === ResourceType.Topic) t.equal((await fetch(0, 0)).acknowledgeErrorCode, errorCode)
    await createAcls(admin, [acl])
    t.has((await fetch(300_000)).acquiredRecords, [{ deliveryCount: 1 }])
  })
}

t.test('a member over its quota gets no records, but can acknowledge', async t => {
  const name = 'limited'
  const fetch = await openMember(t, name)
  const setQuota = async (remove: boolean) =>
    await admin.call(apis.alterClientQuotas, 1, {
      entries: [{
        entity: [{ entityType: 'user', entityName: name }],
        ops: [{ key: 'consumer_byte_rate', value: 10, remove }]
      }],
      validateOnly: false
    })
  await setQuota(false)
  const { baseOffset } = await append(admin, name, 0, batchOf(['x'.repeat(100_000)]))
  const next = (await append(admin, name, 0, batchOf(['next']))).baseOffset
  t.has((await fetch(300_000)).acquiredRecords, [{ firstOffset: baseOffset, lastOffset: baseOffset }])
  const { acknowledgeErrorCode, acquiredRecords, throttleTimeMs } = await fetch(10, baseOffset)
  t.same([acknowledgeErrorCode, acquiredRecords, throttleTimeMs], [ErrorCode.NONE, [], 0])
  const { groups } = await admin.call(apis.describeShareGroupOffsets, 1, { groups: [{ groupId: name }] })
  t.equal(groups[0]!.topics[0]!.partitions[0]!.startOffset, next)
  await setQuota(true)
  t.has((await fetch(300_000)).acquiredRecords, [{ firstOffset: next, deliveryCount: 1 }])
})
