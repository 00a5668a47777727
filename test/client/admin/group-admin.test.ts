import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { GroupAdmin } from '../../../src/client/admin/group-admin.ts'
import { serveApis } from '../kit.ts'

type Response = (node: number, request: any) => object

/** Starts two fake brokers, 1 and 2, which handle Metadata requests by themselves. */
async function open (t: Test, responses: Readonly<Record<string, Response>>): Promise<GroupAdmin> {
  const brokers: Array<{ nodeId: number, host: string, port: number }> = []
  for (const nodeId of [1, 2]) {
    brokers.push({
      nodeId,
      ...await serveApis(
        t,
        (api, request) => api === 'metadata' ? { brokers, topics: [] } : responses[api]!(nodeId, request),
        { scriptsVersions: 'apiVersions' in responses }
      )
    })
  }
  const cluster = new Cluster({ brokers: [brokers[0]!], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  return new GroupAdmin(cluster)
}

const described = (groupId: string, groupState: string, memberCount = 0): object => ({
  errorCode: ErrorCode.NONE,
  errorMessage: null,
  groupId,
  groupState,
  protocolType: 'consumer',
  protocolData: '',
  members: Array.from({ length: memberCount }, (_, i) => ({
    memberId: `m${i}`,
    clientId: 'c',
    clientHost: '/10.0.0.1',
    memberMetadata: Buffer.alloc(0),
    memberAssignment: Buffer.alloc(0)
  }))
})

const coordinatedBy = (nodeId: (group: string) => number): Response => (_node, { coordinatorKeys }) => ({
  coordinators: coordinatorKeys.map((key: string) => ({
    key,
    nodeId: nodeId(key),
    host: 'h',
    port: nodeId(key),
    errorCode: ErrorCode.NONE,
    errorMessage: null
  }))
})

t.test('the groups of all brokers, each asked of its own coordinator', async t => {
  const admin = await open(t, {
    apiVersions: () => ({ errorCode: ErrorCode.NONE, apiKeys: [] }),
    listGroups: node => ({
      errorCode: ErrorCode.NONE,
      groups: node === 1
        ? [{ groupId: 'b', protocolType: 'consumer', groupState: 'Stable', groupType: 'classic' }]
        : [
          { groupId: 'c', protocolType: 'consumer', groupState: 'Stable', groupType: 'Consumer' },
          { groupId: 'a', protocolType: '', groupState: 'Empty', groupType: 'classic' }
        ]
    }),
    findCoordinator: coordinatedBy(group => group === 'b' ? 1 : 2),
    describeGroups: (node, { groups }) => ({
      groups: groups.map((group: string) =>
        node !== (group === 'b' ? 1 : 2)
          ? { ...described(group, ''), errorCode: ErrorCode.NOT_COORDINATOR }
          : group === 'b'
          ? described(group, 'Stable', 2)
          : described(group, group === 'a' ? 'Empty' : 'Dead')
      )
    })
  })
  t.match(await admin.list(), [
    { id: 'a', state: 'Empty', type: 'classic', memberCount: 0, coordinator: { id: 2 } },
    { id: 'b', state: 'Stable', type: 'classic', memberCount: 2, coordinator: { id: 1 } },
    { id: 'c', state: 'Stable', type: 'consumer', memberCount: undefined, coordinator: { id: 2 } }
  ])
  t.match(await admin.find('b'), {
    state: 'Stable',
    coordinator: { id: 1 },
    members: [{ id: 'm0', host: '10.0.0.1', assignment: [] }, {}]
  })
  t.match(await admin.find('a'), { state: 'Empty', coordinator: { id: 2 }, members: [] })
  t.match(
    await admin.find('c'),
    { state: 'Stable', type: 'consumer', members: undefined },
    'a group that DescribeGroups does not know'
  )
  t.equal(await admin.find('d'), undefined)
})

t.test('a coordinator that moves, or is not ready yet, is asked for again', async t => {
  const errors = [ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.NONE]
  const requested: number[] = []
  const admin = await open(t, {
    findCoordinator: coordinatedBy(() => requested.length === 0 ? 1 : 2),
    offsetFetch: node => {
      requested.push(node)
      return {
        errorCode: errors.shift()!,
        topics: [{
          name: 't',
          partitions: [
            { index: 1, committedOffset: 5, metadata: '', errorCode: 0 },
            { index: 0, committedOffset: -1, metadata: '', errorCode: 0 }
          ]
        }]
      }
    },
    deleteGroups: () => ({ results: [{ groupId: 'a', errorCode: ErrorCode.NON_EMPTY_GROUP }] })
  })
  t.same(await admin.offsets('a'), [{ topic: 't', partition: 1, offset: 5 }])
  t.same(requested, [1, 2, 2])
  await t.rejects(admin.delete('a'), { code: 'NON_EMPTY_GROUP' }, 'what will not change is told at once')
})
