/**
 * Leaders die while schedules of one second tick, for messages and for jobs, and while deployments set them again: each
 * tick runs once. `--messages 100000` means 1,000 schedules of each kind and 100 kills. The schedules have the default
 * window, so the round fails on a machine that is too busy to keep them within a minute of their ticks.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { parseAddress } from '../../../../src/base/address.ts'
import { jobsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { Cluster } from '../../../../src/client/cluster/cluster.ts'
import { JobClient } from '../../../../src/client/jobs/job-client.ts'
import { timingOf } from '../../../../src/client/schedule-timing.ts'
import type { JobSchedule } from '../../../../src/client/schedules/job-schedules.ts'
import type { Schedule } from '../../../../src/client/schedules/schedule.ts'
import { runsIn } from '../../../trials/cron/kit.ts'
import { until } from '../../../support/until.ts'
import type { Stage } from '../delayed/stage.ts'
import type { Topic } from '../delayed/topic.ts'

const messagesPerKill = 1000
const schedulesMax = 1000
const timing = { every: '1s' } as const
const job = { tube: 'ticks', body: Buffer.from('tick'), priority: 0, ttrMs: 60_000 }
const deploymentsAtOnce = 10
const jobsAtOnce = 10_000

/** The ticks that a schedule owes: from the first that its creation announced, up to the end of the faults. */
interface Owed {
  readonly name: string
  readonly firstMs: number
}

export async function killAmongSchedules (stage: Stage): Promise<string> {
  const { messages } = stage.options
  const names = Array.from({ length: Math.min(schedulesMax, Math.ceil(messages / 20)) }, (_, number) => `s${number}`)
  await using topic = await stage.createTopic('ticks', 3)
  const brokers = stage.cluster.addresses.map(address => parseAddress(address)!)
  const cluster = new Cluster({ brokers, timeoutMs: 60_000, responseTimeoutMs: 10_000 })
  using stack = new DisposableStack()
  stack.defer(() => cluster.close())
  const jobs = new JobClient(cluster)
  const deploy = async (name: string): Promise<[Schedule, JobSchedule]> => {
    const message = { topic: topic.name, partition: Number(name.slice(1)) % topic.partitions, value: name }
    return await Promise.all([
      topic.delayed.setSchedule(name, message, timing),
      jobs.schedules.set(name, job, timingOf({ ...timing, overlap: 'allow' }, 'jobs'))
    ])
  }
  await jobs.reach()
  await stage.cluster.isHealthy(jobsTopic.name, 60_000)
  const created: Array<[Schedule, JobSchedule]> = []
  for (let at = 0; at < names.length; at += 100) {
    created.push(...await Promise.all(names.slice(at, at + 100).map(deploy)))
  }

  const kills = Math.ceil(messages / messagesPerKill)
  const deployments = await whileDeploying(
    async () => await deploy(names[stage.below(names.length)]!),
    async () => await killLeaders(stage, topic, kills)
  )
  const endMs = Date.now()
  const all = async (): Promise<Array<Schedule | JobSchedule>> => [
    ...await topic.delayed.listSchedules({ topic: topic.name }),
    ...await jobs.schedules.list(job.tube)
  ]
  await until(
    async () => await pause(200, (await all()).every(({ nextRuns }) => +nextRuns[0]!.at > endMs)),
    'all is run'
  )
  const dropping = (await all()).filter(({ droppedTicks }) => droppedTicks > 0)
  if (dropping.length > 0) throw new Error(`${dropping.length} schedules dropped ticks: ${JSON.stringify(dropping[0])}`)
  for (let at = 0; at < names.length; at += 100) {
    await Promise.all(
      names.slice(at, at + 100).flatMap(name => [
        topic.delayed.deleteSchedule({ topic: topic.name, name }),
        jobs.schedules.delete(name)
      ])
    )
  }
  const owed = (kind: 0 | 1): Owed[] =>
    created.map(both => ({ name: both[kind].name, firstMs: +both[kind].nextRuns[0]!.at }))
  const { count: messageCount, lateMsMax } = await checkMessages(cluster, topic.name, owed(0), endMs)
  const jobCount = await checkJobs(jobs, owed(1), endMs)
  return `${names.length} schedules of each kind through ${kills} kills and ${deployments} deployments: ` +
    `${messageCount} messages and ${jobCount} jobs, one for each tick; the latest message was ${lateMsMax} ms late`
}

/** Kills the leaders of the topic and of the job queue in turn, at any phase of the second. */
async function killLeaders (stage: Stage, topic: Topic, count: number): Promise<void> {
  for (let kill = 0; kill < count; kill++) {
    const index = await stage.someLeader(kill % 2 === 0 ? { name: jobsTopic.name, partitions: 1 } : topic)
    // Half of the kills fall into the first milliseconds of a second, while the ticks are in flight.
    await pause(1000 - Date.now() % 1000 + stage.below(stage.below(2) === 0 ? 40 : 1000))
    stage.faults++
    await stage.cluster.kill(index)
    await pause(stage.below(500))
    await stage.cluster.start(index)
    if (kill % 10 === 9) stage.options.say(`${kill + 1} of ${count} kills`)
  }
}

/** Returns the number of deployments that succeeded during `work`. */
async function whileDeploying (deploy: () => Promise<unknown>, work: () => Promise<void>): Promise<number> {
  const stop = new AbortController()
  let count = 0
  const loops = Array.from({ length: deploymentsAtOnce }, async () => {
    while (await pause(200, true, { signal: stop.signal }).catch(() => false)) {
      // A call that has timed out may or may not have taken effect, and either is harmless.
      await deploy().then(() => count++, () => {})
    }
  })
  try {
    await work()
  } finally {
    stop.abort()
    await Promise.all(loops)
  }
  return count
}

async function checkMessages (
  cluster: Cluster,
  topic: string,
  owed: readonly Owed[],
  endMs: number
): Promise<{ count: number, lateMsMax: number }> {
  const runs = await runsIn(cluster, topic)
  const byName = Map.groupBy(runs, ({ name }) => name)
  for (const { name, firstMs } of owed) {
    const own = byName.get(name) ?? []
    // A retried creation may report a later tick than the first.
    const startMs = Math.min(firstMs, own[0]?.tickMs ?? firstMs)
    const wrong = own.findIndex(({ tickMs, timestampMs, value }, index) =>
      tickMs !== startMs + 1000 * index || timestampMs < tickMs || value !== name
    )
    if (wrong !== -1) {
      throw new Error(`a run is repeated, lost or early: ${JSON.stringify(own.slice(0, wrong + 1).slice(-2))}`)
    }
    if (startMs + 1000 * own.length <= endMs) throw new Error(`the messages of ${name} end after ${own.length} ticks`)
  }
  return { count: runs.length, lateMsMax: runs.reduce((most, run) => Math.max(most, run.timestampMs - run.tickMs), 0) }
}

/**
 * A put with a run's idempotency key tells whether that run exists. Each tick that was taken twice would have met its
 * own key, and been counted as dropped.
 */
async function checkJobs (jobs: JobClient, owed: readonly Owed[], endMs: number): Promise<number> {
  const keys = owed.flatMap(({ name, firstMs }) =>
    Array.from({ length: Math.floor((endMs - firstMs) / 1000) + 1 }, (_, index) => `${name}@${firstMs + 1000 * index}`)
  )
  const ids = new Set<number>()
  for (let at = 0; at < keys.length; at += jobsAtOnce) {
    const put = await jobs.put(keys.slice(at, at + jobsAtOnce).map(uniqueId => ({ ...job, delayMs: 0, uniqueId })))
    const lost = put.findIndex(({ isNew }) => isNew)
    if (lost !== -1) throw new Error(`there is no job for the tick ${keys[at + lost]}`)
    for (const { id } of put) ids.add(id)
  }
  if (ids.size < keys.length) throw new Error(`${keys.length} ticks share ${ids.size} job ids`)
  return keys.length
}
