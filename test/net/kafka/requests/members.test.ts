import t from 'tap'
import { levelFor } from '../../../../src/protocol/domain/versions.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { brokerImage, clusterImage, NetworkKit } from '../../network-kit.ts'

t.test('below their feature level, the newer group APIs tell clients to fall back', async t => {
  const cluster = clusterImage([brokerImage(1)], { featureLevel: levelFor.groupProtocols - 1 })
  const client = await (await NetworkKit.open(t, { cluster })).connect(t)
  const [join, unsupported] = [
    { groupId: 'g', memberId: 'm', memberEpoch: 0 },
    { errorCode: ErrorCode.UNSUPPORTED_VERSION }
  ]
  t.match(await client.call(apis.consumerGroupHeartbeat, 1, join), unsupported)
  t.match(await client.call(apis.shareGroupHeartbeat, 1, join), unsupported)
  t.match(await client.call(apis.consumerGroupDescribe, 1, { groupIds: ['g'] }), { groups: [unsupported] })
})
