/** The coordinator resolves a member's pattern with the broker's real metadata and ACLs. */
import t from 'tap'
import { ResourceType } from '../../src/protocol/domain/acl.ts'
import { apis } from '../../src/protocol/apis.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { until } from '../support/until.ts'
import {
  aclOf,
  connectRoot,
  connectTo,
  fixedListener,
  portOf,
  rootListener,
  securitySuperUsers,
  setAcls
} from './job-kit.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'

t.test('a pattern matches neither internal topics nor those that the member may not describe', async t => {
  const broker = await openSecuredBroker(t, await securityFolder(t), {
    logDir: await temporaryFolder(t),
    securitySuperUsers,
    listeners: [rootListener, fixedListener('kafka', 'kafka', 'probe')]
  })
  const [root, probe] = [await connectRoot(t, broker), await connectTo(t, portOf(broker, 'kafka'))]
  const topics = ['one', 'two'].map(name => ({ name, numPartitions: 1, replicationFactor: 1 }))
  await root.call(apis.createTopics, 7, { topics, timeoutMs: 60_000 })
  const reads = aclOf('probe', 'Read', '')
  const member = { groupId: 'g', memberId: 'm', rebalanceTimeoutMs: 600_000, subscribedTopicRegex: '.*' }
  let memberEpoch = 0
  const assigned = async (): Promise<string | undefined> => {
    await probe.call(apis.findCoordinator, 4, { coordinatorKeys: ['g'] })
    const response = await probe.call(apis.consumerGroupHeartbeat, 1, { ...member, memberEpoch, topicPartitions: [] })
    memberEpoch = response.memberEpoch
    const { groups } = await root.call(apis.consumerGroupDescribe, 1, { groupIds: ['g'] })
    return groups[0]!.members[0]?.assignment.topicPartitions.map(({ topicName }) => topicName).join()
  }
  for (const { name } of topics) {
    await setAcls(root, [
      { ...reads, resourceType: ResourceType.Group, resourceName: 'g' },
      { ...reads, resourceName: '__' },
      { ...reads, resourceName: name }
    ])
    await until(async () => await assigned() === name)
    t.pass(`the member has only the topic ${name}`)
  }
})
