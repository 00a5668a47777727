/** The job client when its leader goes silent. */
import t from 'tap'
import { Cluster } from '../../src/client/cluster.ts'
import { JobClient } from '../../src/client/job-client.ts'
import { until } from '../until.ts'
import { serveApis } from './kit.ts'

t.test('requests leave a silent leader when a replica names another one', async t => {
  let [leaderId, unanswered] = [1, 0]
  const brokers: Array<{ nodeId: number, host: string, port: number }> = []
  const job = { id: 7, tube: 'a', priority: 0, ttrMs: 1, attempts: 1, body: new Uint8Array(0) }
  const answer = (node: number, api: string): object => {
    if (api === 'metadata' && (node === leaderId || node !== 1)) {
      const partition = { errorCode: 0, index: 0, leaderId, leaderEpoch: leaderId, replicaNodes: [1, 2], isrNodes: [1, 2] }
      return { brokers, topics: [{ errorCode: 0, name: '__jobs', partitions: [partition] }] }
    }
    if (node === 2) return { errorCode: 0, jobs: [job] }
    unanswered++
    return new Promise(() => {})
  }
  for (const nodeId of [1, 2]) brokers.push({ nodeId, ...await serveApis(t, api => answer(nodeId, api)) })
  const cluster = new Cluster({ brokers: brokers.slice(0, 1), timeoutMs: 600_000 })
  t.teardown(() => cluster.close())
  const client = new JobClient(cluster)
  const reserving = client.reserve(['a'], { token: 1, waitMs: Infinity })
  const putting = t.rejects(client.put([{ ...job, delayMs: 0 }]), { code: 'REQUEST_TIMED_OUT' }, 'it may be stored')
  await until(() => unanswered === 2)
  leaderId = 2
  t.match(await reserving, [{ id: 7 }])
  await putting
})
