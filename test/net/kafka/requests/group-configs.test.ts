/** Group settings and share offsets never reach a log that an older broker may have to replay. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import type { Reply } from '../../../../src/runtime/actor.ts'
import { NetworkKit } from '../../network-kit.ts'

t.test('below the feature level, groups have no settings and no share offsets', async t => {
  const kit = await NetworkKit.open(t, {
    controller: ({ replyTo, correlation }, out) => out.tell<Reply>(replyTo, { kind: 'metadata-read', correlation })
  })
  const client = await kit.connect(t)
  const resources = [{ resourceType: 32, resourceName: 'g', configs: [{ name: 'ringmq.share.order', value: 'key' }] }]
  t.match(await client.call(apis.alterConfigs, 2, { resources, validateOnly: false }), {
    resources: [{ errorCode: ErrorCode.INVALID_CONFIG, errorMessage: /needs feature level 14.*ringmq cluster upgrade/ }]
  })
  t.same((await client.call(apis.describeConfigs, 4, { resources })).results[0]!.configs, [])
  const { errorCode } = await client.call(apis.alterShareGroupOffsets, 0, { groupId: 'g', topics: [] })
  t.equal(errorCode, ErrorCode.UNSUPPORTED_VERSION)
})
