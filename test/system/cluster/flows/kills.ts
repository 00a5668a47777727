/**
 * Brokers and workers die while flows run: no parent starts before its children have finished, no flow stays stuck, and
 * no result is lost. Workers bury and release some jobs, and some flows are cancelled.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { jobsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { RingMQError } from '../../../../src/client/errors/error.ts'
import { BrokerStorage } from '../../../../src/jobs/broker/broker-storage.ts'
import type { ChildFailurePolicy, NewFlowJob, StoredStatus } from '../../../../src/jobs/storage/storage-features.ts'
import { until } from '../../../support/until.ts'
import { Killer } from '../delayed/killer.ts'
import type { Stage } from '../delayed/stage.ts'
import { FlowHistory, type FlowShape } from './history.ts'
import { flowTopics } from './reports.ts'
import { Workers } from './workers.ts'

const flowsInFlightMax = 200
const flowsPerLaneMin = 8
const workerCount = 2
const ttrMs = 1500
const keepMs = 3_600_000
const kickEveryMs = 250
/** One flow in this many is cancelled. */
const cancelOdds = 20
/** Only a flow that is stuck takes this long. */
const flowMsMax = 120_000
/** With fewer flows, brokers die more often. */
const pacedFlows = 1000
const flowsPerWorkerKill = 150

interface Flow {
  readonly id: number
  readonly shape: FlowShape
  readonly policy: ChildFailurePolicy
  readonly isCancelled: boolean
  readonly status: StoredStatus
}

export async function killAmongFlows (stage: Stage): Promise<string> {
  const { messages: count } = stage.options
  const history = new FlowHistory()
  const storage = new BrokerStorage({ brokers: stage.cluster.addresses })
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(async () => await storage.close())
  await retried(async () => await storage.open())
  const { flows, workerKills } = await runFlows(stage, storage, history)
  // Every result must still be the one that its waiter got, and is now read from the files of a later leader.
  await Promise.all(flows.map(async ({ id, shape, policy, isCancelled, status: { state, result } }) => {
    const later = await retried(async () => await storage.status(id))
    if (later.state !== state || later.result?.toString() !== result?.toString()) {
      history.wrong('result changed', `${shape.name} is ${later.state}`)
    }
    if (state === 'cancelled' && isCancelled) return
    history.check(shape, policy, result === undefined ? state : JSON.parse(result.toString()))
  }))
  const problems = history.problems()
  if (problems.length > 0) throw new Error(`of ${count} flows:\n${problems.join('\n')}`)
  const cancelled = flows.filter(({ status }) => status.state === 'cancelled').length
  return `${flows.length} flows (${cancelled} cancelled) with ${history.jobCount} jobs run: ` +
    `no parent early, none stuck, no result lost; ${workerKills} workers killed`
}

async function runFlows (
  stage: Stage,
  storage: BrokerStorage,
  history: FlowHistory
): Promise<{ flows: Flow[], workerKills: number }> {
  const { messages: count } = stage.options
  const pace = Math.min(1, count / pacedFlows)
  const flows: Flow[] = []
  const failure = Promise.withResolvers<never>()
  await using workers = new Workers(
    stage,
    workerCount,
    report => history.reported(report),
    errors => failure.reject(new Error(`a worker has crashed:\n${errors}`))
  )
  const pick = async (): Promise<number> =>
    stage.below(3) === 0
      ? stage.below(stage.cluster.nodes.length)
      : await stage.someLeader({ name: jobsTopic.name, partitions: 1 })
  await using killer = new Killer(stage, pick, pace / 2)
  const kicks = new AbortController()
  kickBuried(storage, kicks.signal).catch(failure.reject)
  const lanes = Math.min(flowsInFlightMax, Math.ceil(count / flowsPerLaneMin))
  let begun = 0
  const lane = async (): Promise<void> => {
    while (begun < count && !kicks.signal.aborted) {
      if (++begun % flowsPerWorkerKill === 0) workers.killOne()
      flows.push(await runFlow(stage, storage, String(begun)))
    }
  }
  try {
    await Promise.race([failure.promise, Promise.all(Array.from({ length: lanes }, lane))])
    await killer.end()
    await until(async () => (await retried(async () => await storage.counts())).size === 0, 'no job of a flow is left')
  } finally {
    kicks.abort()
  }
  return { flows, workerKills: workers.kills }
}

/** Puts a flow of up to three levels, and waits until its root has ended. */
async function runFlow (stage: Stage, storage: BrokerStorage, name: string): Promise<Flow> {
  const jobs: Array<{ -readonly [Name in keyof NewFlowJob]: NewFlowJob[Name] }> = []
  const grow = (name: string, depth: number): FlowShape & { index: number } => {
    const width = depth === 0 ? stage.between(1, 4) : depth === 1 ? stage.below(3) : 0
    const children = Array.from({ length: width }, (_, index) => grow(`${name}.${index}`, depth + 1))
    for (const { index } of children) jobs[index]!.parent = jobs.length
    const job = { topic: flowTopics[Math.min(depth, 1)]!, body: Buffer.from(name), priority: 0, delayMs: 0, ttrMs }
    return { name, children, index: jobs.push(depth === 0 ? { ...job, uniqueId: name, keepMs } : job) - 1 }
  }
  const shape = grow(name, 0)
  const policy = stage.below(2) === 0 ? 'fail' : 'run'
  const id = await retried(async () => await storage.putFlow(jobs, policy))
  const isCancelled = stage.below(cancelOdds) === 0
  if (isCancelled) {
    await pause(stage.below(kickEveryMs))
    await retried(async () => await storage.finish({ id, topic: flowTopics[0]! }, undefined, { to: 'deleted' }))
  }
  const stuck = AbortSignal.timeout(flowMsMax)
  while (!stuck.aborted) {
    const status = await retried(async () => await storage.status(id, stuck))
    if (status.state === 'failed' || status.state === 'buried') await pause(kickEveryMs)
    else if (status.state !== 'pending') return { id, shape, policy, isCancelled, status }
  }
  throw new Error(`flow ${name} is stuck: ${JSON.stringify([await storage.find(id), await storage.children(id)])}`)
}

async function kickBuried (storage: BrokerStorage, signal: AbortSignal): Promise<void> {
  while (await pause(kickEveryMs, true, { signal }).catch(() => false)) {
    for (const topic of flowTopics) {
      await retried(async () => {
        const buried = await storage.first(topic, 'buried', flowsInFlightMax)
        await Promise.all(buried.map(async job => await storage.finish(job, undefined, { to: 'ready', delayMs: 0 })))
      })
    }
  }
}

/** Repeats a call while the brokers are unavailable. All calls here are idempotent. */
async function retried<T> (call: () => Promise<T>): Promise<T> {
  let value: T
  await until(async () => {
    try {
      value = await call()
      return true
    } catch (error) {
      if (error instanceof RingMQError && error.code === 'UNAVAILABLE') return false
      throw error
    }
  }, 'the brokers respond')
  return value!
}
