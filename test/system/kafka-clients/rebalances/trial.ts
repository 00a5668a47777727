/**
 * Redeploys a group of the SDK's consumers under load, while one of them always runs a slow handler. A deployment
 * replaces each consumer in turn. No partition may have two owners, and no record may be skipped or repeated.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { startKafka } from '../../../support/programs/kafka.ts'
import { startRingmq } from '../../../support/programs/subjects.ts'
import { RingMQ } from '../../../../src/index.ts'
import { until } from '../../../support/until.ts'
import { HistoryFile, type HistoryOwner } from '../groups/history-file.ts'
import type { Protocol } from '../groups/host.ts'
import { javaMember, sdkMember, type Stage, topic } from './members.ts'
import { PauseHistory } from './pauses.ts'

export interface RebalancesSize {
  readonly broker: 'ringmq' | 'kafka'
  readonly protocol: Protocol
  readonly consumers: number
  /** How many of the consumers are Java's. */
  readonly java: number
  readonly deployments: number
  readonly slowMs: number
}

const partitionsAConsumer = 3
const sendIntervalMs = 250
/** An old consumer is closed when its successor reads, or after this time, so that rebalances overlap. */
const overlapMsMax = 3000

export async function runRebalances (size: RebalancesSize): Promise<PauseHistory> {
  const folder = mkdtempSync(join(tmpdir(), 'ringmq-rebalances-'))
  const { promise: failed, reject: fail } = Promise.withResolvers<never>()
  const history = new PauseHistory()
  const ended = new AbortController()
  const cleanups: Array<() => Promise<unknown>> = []
  const owner: HistoryOwner = { folder, fail, atEnd: cleanup => cleanups.unshift(cleanup) }
  try {
    const dataDir = join(folder, 'broker')
    const { server, port } = size.broker === 'kafka'
      ? await startKafka(dataDir, { javaFlags: lightJavaFlags, heapMegabytes: 512 })
      : await startRingmq({ dataDir, flush: 'os', threads: 1 })
    owner.atEnd(async () => await server.stop())
    const file = new HistoryFile(owner, 'group', history)
    const stage = { ...owner, brokers: `127.0.0.1:${port}`, file, protocol: size.protocol }
    await Promise.race([failed, deploy(stage, size, history, ended.signal)])
  } finally {
    ended.abort()
    for (const cleanup of cleanups) await cleanup()
  }
  rmSync(folder, { recursive: true })
  return history
}

async function deploy (stage: Stage, size: RebalancesSize, history: PauseHistory, ended: AbortSignal): Promise<void> {
  const { group: { readers, counts }, sentAtMs } = history
  const eventually = async (holds: () => boolean): Promise<void> => {
    await until(() => ended.aborted || holds(), String(holds))
    ended.throwIfAborted()
  }
  const partitions = size.consumers * partitionsAConsumer
  const stopFeed = await feed(stage, partitions, sentAtMs)
  const java = size.java > 0 ? await javaMember(stage) : undefined
  const open = (place: number, deployment: number) => {
    const name = `${place}.${deployment}`
    const isJava = place >= size.consumers - size.java
    const start = isJava ? java! : sdkMember(stage, place % 2 === 0 ? 'forEach' : 'run', place === 0 ? size.slowMs : 0)
    return { name, close: start(name) }
  }
  const members = Array.from({ length: size.consumers }, (_, place) => open(place, 0))
  await eventually(() => members.every(({ name }) => readers.has(name)))
  for (let deployment = 1; deployment <= size.deployments; deployment++) {
    const old = [...members]
    for (const step of members.keys()) {
      const place = (step + deployment) % members.length
      const { name } = members[place] = open(place, deployment)
      const latestMs = performance.now() + overlapMsMax
      await eventually(() => readers.has(name) || performance.now() > latestMs)
      old[place]!.close()
    }
    await eventually(() => old.every(({ name }) => stage.file.closed.has(name)))
    console.log(`deployment ${deployment}: longest pauses in ms ${JSON.stringify(history.longestMs)}`)
  }
  await stopFeed()
  await eventually(() => counts.records === sentAtMs.length * partitions)
  for (const { close } of members) close()
  await eventually(() => members.every(({ name }) => stage.file.closed.has(name)))
  assert.deepEqual([counts.repeats, counts['partitions lost']], [0, 0], 'records were repeated, or partitions lost')
}

/** Sends numbered records to all partitions, and returns a function that stops that. */
async function feed (stage: Stage, partitions: number, sentAtMs: number[]): Promise<() => Promise<void>> {
  const client = new RingMQ({ brokers: stage.brokers })
  stage.atEnd(async () => await client.close())
  await client.admin().createTopic({ name: topic, partitions })
  const producer = client.producer()
  const stopped = new AbortController()
  const send = async (): Promise<void> => {
    while (!stopped.signal.aborted) {
      const value = String(sentAtMs.length)
      await producer.sendBatch(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value })))
      sentAtMs.push(Date.now())
      await sleep(sendIntervalMs)
    }
  }
  const sending = send().catch(stage.fail)
  return async () => {
    stopped.abort()
    await sending
  }
}
