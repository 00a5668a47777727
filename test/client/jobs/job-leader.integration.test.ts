/** The job client when its leader goes silent. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import type { Connection } from '../../../src/client/cluster/connection.ts'
import { BrokerError } from '../../../src/client/errors/broker-error.ts'
import { JobClient } from '../../../src/client/jobs/job-client.ts'
import { JobLeader } from '../../../src/client/jobs/job-leader.ts'
import { JobRequests } from '../../../src/client/jobs/job-requests.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { serveApis, serveJobs } from '../kit.ts'

t.test('requests leave a silent leader when a replica names another one', async t => {
  let [leaderId, outstanding] = [1, 0]
  const brokers: Array<{ nodeId: number, host: string, port: number }> = []
  const job = { id: 7, tube: 'a', priority: 0, ttrMs: 1, attempts: 1, body: new Uint8Array(0) }
  const respond = (node: number, api: string): object => {
    if (api === 'metadata' && (node === leaderId || node !== 1)) {
      const partition = {
        errorCode: 0,
        index: 0,
        leaderId,
        leaderEpoch: leaderId,
        replicaNodes: [1, 2],
        isrNodes: [1, 2]
      }
      return { brokers, topics: [{ errorCode: 0, name: '__jobs', partitions: [partition] }] }
    }
    if (node === 2) return { errorCode: 0, jobs: [job], ids: [8] }
    outstanding++
    return new Promise(() => {})
  }
  for (const nodeId of [1, 2]) brokers.push({ nodeId, ...await serveApis(t, api => respond(nodeId, api)) })
  const cluster = new Cluster({ brokers: brokers.slice(0, 1), timeoutMs: 600_000 })
  t.teardown(() => cluster.close())
  const client = new JobClient(cluster)
  const reserving = client.reserve(['a'], { token: 1, waitMs: Infinity })
  const putting = client.put([{ ...job, delayMs: 0 }])
  await until(() => outstanding === 2)
  leaderId = 2
  t.match(await reserving, [{ id: 7 }])
  t.match(await putting, [{ id: 8 }])
})

t.test('a put waits for a new queue until its timeout, and then knows that nothing is stored', async t => {
  let [creations, creationsNeeded] = [0, Infinity]
  const broker = await serveApis(t, api => {
    const partitions = [{ errorCode: 0, index: 0, leaderId: 1, leaderEpoch: 1, replicaNodes: [1], isrNodes: [1] }]
    const topic = creations < creationsNeeded
      ? { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
      : { errorCode: 0, partitions }
    if (api === 'metadata') return { brokers: [{ nodeId: 1, ...broker }], topics: [{ name: '__jobs', ...topic }] }
    if (api === 'jobPut') return { errorCode: 0, ids: [7] }
    creations++
    return { errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: 'its partitions have no leaders yet' }
  })
  const put = async (timeout: string) =>
    await runHere(t, [
      'jobs',
      'put',
      'mail',
      'hello',
      '--broker',
      `${broker.host}:${broker.port}`,
      '--timeout',
      timeout
    ])
  t.match(await put('1s'), { code: 6, stderr: /the job queue is still being created.*; no job is stored\n$/ })
  creationsNeeded = creations + 3
  t.match(await put('1m'), { code: 0, stdout: '7\n' })
})

t.test('a connection to the old leader that opens late does not keep an abort from the new one', async t => {
  let [leaderId, isWaiting, isEnded] = [1, false, false]
  const brokers: Array<{ nodeId: number, host: string, port: number }> = []
  const reserved = Promise.withResolvers<object>()
  const respond = (api: string, request: { endsWait?: boolean }): object => {
    const partition = { errorCode: 0, index: 0, leaderId, leaderEpoch: leaderId, replicaNodes: [1, 2], isrNodes: [] }
    if (api === 'metadata') return { brokers, topics: [{ errorCode: 0, name: '__jobs', partitions: [partition] }] }
    isWaiting = true
    isEnded = request.endsWait === true
    if (isEnded) reserved.resolve({ errorCode: 0, jobs: [] })
    return reserved.promise
  }
  for (const nodeId of [1, 2]) brokers.push({ nodeId, ...await serveApis(t, respond) })
  const cluster = new Cluster({ brokers: brokers.slice(0, 1), timeoutMs: 600_000 })
  t.teardown(() => cluster.close())
  const lane = cluster.lane('job outcomes')
  const openTo = lane.openTo.bind(lane)
  let late: Connection | undefined
  lane.openTo = async node => {
    if (node === 2) return await openTo(node)
    leaderId = 2
    await until(() => isWaiting)
    return (late = await openTo(node))
  }
  const waiting = new AbortController()
  const reserving = new JobClient(cluster).reserve(['a'], { token: 1, waitMs: Infinity, signal: waiting.signal })
  await until(() => late?.isOpen === false)
  waiting.abort()
  t.same(await reserving, [])
  await until(() => isEnded)
})

t.test('a retry that outlasts the deadline does not fail with the full disk of the attempt before it', async t => {
  const { host, port } = await serveJobs(t, () => ({ errorCode: 0 }))
  const timeoutMs = 1500
  const cluster = new Cluster(clusterAt({ brokers: `${host}:${port}`, timeout: timeoutMs }))
  t.teardown(() => cluster.close())
  const outcome = await new JobRequests(cluster, new JobLeader(cluster)).withLeader(async (_, isRetry) => {
    if (!isRetry) throw new BrokerError(ErrorCode.KAFKA_STORAGE_ERROR, 'the disk is full')
    return await sleep(timeoutMs, 'stored')
  }, {})
  t.equal(outcome, 'stored')
})
