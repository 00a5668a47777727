/** The view of the placement through a broker whose metadata is behind. The controller is played. */
import t, { type Test } from 'tap'
import type { Message } from '../../../src/base/effect.ts'
import { parseAddress } from '../../../src/base/address.ts'
import type { ClusterImage } from '../../../src/actors/controller/messages.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { PlacementReader } from '../../../src/client/admin/placement-view.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { brokerImage, clusterImage, NetworkKit, partitionImage, topic } from '../../net/network-kit.ts'
import { freePort } from '../../support/ports.ts'

const fine = { errorCode: 0, errorMessage: null }
const noPlan = { total: 0, left: 0, bytesPerSecond: 0, surplusVoters: 0, moves: [] }
const status = { leader: 2, term: 1, highWatermark: 1, voters: [], observers: [], brokers: [] }

/** @param holdMs  how long the broker holds back the list of moves, as one does that waits for its metadata */
async function broker (t: Test, replicas: number[], cluster: ClusterImage, holdMs = 0): Promise<NetworkKit> {
  const own = { nodeId: cluster.self, clusterId: 'c', host: '127.0.0.1', port: 0 }
  const kit = await NetworkKit.open(t, {
    images: [partitionImage({ leader: replicas[0]!, replicas, isr: replicas })],
    cluster,
    network: { broker: own },
    controller: ({ kind, replyTo, correlation }, out) => {
      if (kind === 'describe-quorum') {
        return out.tell(replyTo, { kind: 'quorum-described', correlation, ...fine, ...status } as Message)
      }
      if (kind === 'rebalance') {
        return out.tell(replyTo, { kind: 'rebalance-described', correlation, ...fine, ...noPlan } as Message)
      }
      const listed = { kind: 'reassignments-listed', correlation, ...fine, partitions: [] } as Message
      const timer = setTimeout(() => kit.system.tell(replyTo, listed), holdMs)
      t.teardown(() => clearTimeout(timer))
    }
  })
  own.port = parseAddress(kit.address)!.port
  return kit
}

for (const [how, fields, holdMs] of [['knows it', { isBehind: true }, 0], ['does not know it', {}, 10_000]] as const) {
  t.test(`the view is the controller's if a broker is behind and ${how}`, async t => {
    const controller = 2 as NodeId
    const current = await broker(t, [2], clusterImage([], { controller, self: controller }))
    const brokers = [
      brokerImage(1, { host: '127.0.0.1', port: await freePort() }),
      brokerImage(2, parseAddress(current.address))
    ]
    const behind = await broker(t, [1], clusterImage(brokers, { controller, ...fields }), holdMs)
    const cluster = new Cluster({ brokers: [parseAddress(behind.address)!], timeoutMs: 30_000 })
    t.teardown(() => cluster.close())
    const { partitions } = await new PlacementReader(cluster).read()
    t.strictSame(partitions.get(`${topic}/0`)!.target, [2])
  })
}
