/** A restarted member tells its cluster its current address. */
import t from 'tap'
import { brokerConfig } from '../../../src/config/config.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { MemberId, NodeId } from '../../../src/base/ids.ts'
import { type CameBack, comeBack } from '../../../src/net/discovery/rejoin.ts'
import { discoveredOf } from '../../../src/net/discovery/membership.ts'

const request = {
  name: 'b2',
  directoryId: 'd2',
  host: 'h',
  port: 9092,
  raftHost: '10.0.0.2',
  raftPort: 7001,
  rack: null,
  features: { min: 1, max: 1 }
}

/** Member 2 of cluster `ours` asks those that were peers, whose addresses are of these clusters now. */
async function ask (
  clusters: Readonly<Record<string, string>>
): Promise<CameBack & { readonly requested: readonly string[] }> {
  const requested: string[] = []
  const back = await comeBack(
    {
      config: brokerConfig(),
      membership: { clusterId: 'ours', member: 2 as MemberId },
      request,
      calls: {
        discover: async address =>
          discoveredOf(
            { clusterId: clusters[address.host]!, nodeId: 1 as NodeId, member: 1 as MemberId, founders: [], peers: [] },
            { nodeName: 'b1', directoryId: 'd1', address }
          ),
        join: async ({ host }) => {
          requested.push(host)
          return clusters[host] === 'ours'
            ? {
              kind: 'joined',
              errorCode: 0,
              clusterId: 'ours',
              nodeId: 2,
              member: 2,
              peers: [{ member: 1, nodeId: 1, host, port: 7001 }]
            }
            : { kind: 'joined', errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: 'too old for this cluster' }
        },
        listen: async () => ({ close: async () => {} })
      }
    },
    Object.keys(clusters).map((host, index) => ({
      member: index + 5 as MemberId,
      nodeId: index + 5 as NodeId,
      host,
      port: 7001
    }))
  )
  return { ...back, requested }
}

t.test('an address that another cluster has by now is not asked for a place: it could give one', async t => {
  t.same(await ask({ '10.0.0.1': 'ours', '10.0.0.3': 'another' }), {
    requested: ['10.0.0.1'],
    peers: [{ member: 1, nodeId: 1, host: '10.0.0.1', port: 7001 }],
    rejection: undefined
  })
  t.same(
    await ask({ '10.0.0.3': 'another' }),
    { requested: [], peers: [], rejection: undefined },
    'and its refusal says nothing about the place here'
  )
})
