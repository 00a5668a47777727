/** A client that sends a message, fetches it and commits its offset, ten times a second. It retries no error. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { batchOf } from '../../broker/requests.ts'
import { logIn } from '../../security/raw-login.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'
import { commitOf, fetchOf, produceTo, refusalIn, type Stage } from './stage.ts'

const name = 'healthy'

/** Runs `work` beside the client, whose last round begins after it. */
export async function besideHealthyClient<T> (t: Test, stage: Stage, work: () => Promise<T>): Promise<T> {
  const { security } = stage
  const client = new ClusterClient({
    addresses: stage.cluster.running.map(node => node.address),
    answerMs: 60_000,
    connect: security && (async address => {
      const connection = await RawClient.connectTls(address, { ca: security.ca })
      await logIn(connection, 'PLAIN', 'admin', security.adminPassword)
      return connection
    })
  })
  async function call<A extends AnyApi> (
    address: string,
    api: A,
    version: number,
    request: RequestToWrite<A>
  ): Promise<ResponseToRead<A>> {
    const response = await client.call(address, api, version, request).catch((error: Error) => {
      throw new Error(`${api.name}: ${error.message}`)
    })
    if (refusalIn(response) !== undefined) throw new Error(`${api.name}: ${refusalIn(response)}`)
    return response
  }
  let rounds = 0
  async function round (): Promise<void> {
    await client.metadata([name])
    const leader = await client.leaderOf(name, 0) ?? stage.address
    // Some messages are too large to arrive in one read.
    const batch = batchOf(['x'.repeat(rounds++ % 10 === 0 ? 300_000 : 100)], { timestamp: Date.now() })
    const { baseOffset } = (await call(leader, apis.produce, 9, produceTo(name, [0], batch))).topics[0]!.partitions[0]!
    await until(async () => {
      const { topics } = await call(leader, apis.fetch, 12, fetchOf(name, 1, baseOffset))
      return topics[0]!.partitions[0]!.records!.length > 0
    }, 'a fetch returns the message')
    const { host, port } = await call(leader, apis.findCoordinator, 2, { key: name, keyType: 0 })
    await call(`${host}:${port}`, apis.offsetCommit, 8, commitOf(name, name, 1, '', baseOffset + 1))
  }

  await stage.topic(name, 1)
  await stage.coordinators(0)
  await until(async () => await round().then(() => true, () => false), 'the healthy client has begun')
  const failures = new Set<string>()
  let [slowestMs, isDone] = [0, false]
  const result = work()
  const ended = result.catch(() => {}).then(() => {
    isDone = true
  })
  for (let isLast = false; !isLast && stage.isAlive; await sleep(100)) {
    isLast = isDone
    const startedMs = performance.now()
    await round().catch((error: Error) => failures.add(error.message))
    slowestMs = Math.max(slowestMs, Math.round(performance.now() - startedMs))
  }
  await ended
  await client.close()
  t.same([...failures], [], `no call of the healthy client fails in ${rounds} rounds of up to ${slowestMs} ms`)
  return await result
}
