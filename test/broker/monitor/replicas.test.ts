/** Which topics raise the alert about too few replicas. */
import t from 'tap'
import type { TopicImage } from '../../../src/actors/controller/messages.ts'
import type { NodeId, TopicId } from '../../../src/base/ids.ts'
import { Sample } from '../../../src/broker/monitor/sample.ts'
import { sampleReplicas } from '../../../src/broker/sampling/sampler.ts'
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { brokerImage, clusterImage, partitionImage } from '../../net/network-kit.ts'

const [one, three] = [[1], [1, 2, 3]].map(replicas => partitionImage({ leader: 1, replicas, isr: replicas }))
const topic = (name: string, fields: Partial<TopicImage> = {}): TopicImage => {
  return { id: name.padEnd(32, '0') as TopicId, name, config: {}, partitions: [one!], ...fields }
}
const topics = [
  topic('unknown'),
  topic('chosen', { hasChosenReplicas: true }),
  topic('follower', { hasChosenReplicas: false, config: { 'ringmq.retry.of': 'chosen/group' } }),
  topic('waiting', { hasChosenReplicas: false }),
  topic('copying', { hasChosenReplicas: false, partitions: [{ ...three!, adding: [2, 3] as NodeId[] }] }),
  topic('grown', { hasChosenReplicas: false, partitions: [three!] })
]

function lackingOn (nodeIds: number[]): string[] {
  const [metadata, sample] = [new MetadataCache(), new Sample()]
  const cluster = clusterImage(nodeIds.map(nodeId => brokerImage(nodeId)))
  metadata.change({ kind: 'metadata-changed', topics, deleted: [], cluster })
  sampleReplicas(sample, metadata)
  return [...sample.signals.get('lacking.topic')!.keys()]
}

t.test('with three brokers, a topic lacks replicas until they have arrived, unless that was chosen', async t => {
  t.same(lackingOn([1, 2]), [])
  t.same(lackingOn([1, 2, 3]), ['unknown', 'waiting', 'copying'])
})
