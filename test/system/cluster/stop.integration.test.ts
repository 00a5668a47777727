/** A real broker hands its partition over when it is told to stop. test/sim/steady has the order and times of a stop. */
import t from 'tap'
import { ErrorCode, errorName } from '../../../src/protocol/domain/error-code.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf } from '../../broker/requests.ts'
import { ClusterClient, sleep } from '../../support/cluster-client.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'

const topic = 'stop'
const pauseMs = 10

t.test('a broker stops cleanly beside a client that never understands, and another takes the writes', async t => {
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder: await temporaryFolder(t),
    // With the default election timeout, a busy machine makes the successors look dead, and nothing is handed over.
    flags: ['--threads', '2', '--thread-placement', 'spread', '--log-flush', 'os', '--raft-election-rtt', '40']
  })
  t.teardown(async () => await cluster.close())
  const admin = new ClusterClient({ addresses: cluster.addresses, answerMs: 10_000 })
  t.teardown(async () => await admin.close())
  await admin.createTopic(topic, 1, 3)
  await cluster.isHealthy(topic, 60_000)
  const index = (await cluster.leaderOf(topic, 0))!
  const stubborn = await RawClient.connect(cluster.nodes[index]!.address)
  t.teardown(() => stubborn.close())
  t.equal((await append(stubborn, topic, 0, batchOf(['before']))).errorCode, ErrorCode.NONE)

  const stopped = cluster.stop(index)
  const responses = new Set<string>()
  try {
    for (;; await sleep(pauseMs)) responses.add(errorName((await append(stubborn, topic, 0, batchOf(['x']))).errorCode))
  } catch { /* the connection was closed */ }
  t.same([...responses].filter(name => name !== 'NONE' && name !== 'NOT_LEADER_OR_FOLLOWER'), [])
  t.equal((await stopped).exit.code, 0)

  const others = await Promise.all(cluster.running.map(async ({ address }) => await RawClient.connect(address)))
  t.teardown(() => others.forEach(other => other.close()))
  const write = async (to: RawClient): Promise<number> => (await append(to, topic, 0, batchOf(['after']))).errorCode
  await until(async () => (await Promise.all(others.map(write))).includes(ErrorCode.NONE), 'another broker leads')
})
