/** Harms many logs of one cluster at once, each in another way, and judges what their readers get. */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from '../../../support/cluster.ts'
import type { Metadata } from '../../../support/cluster-client.ts'
import { openNetwork } from '../../../support/network.ts'
import { hang } from '../../../support/until.ts'
import { type Harm, inflict } from './harm.ts'
import { type Log, partitionOf, type Read, Stage, topicsWithLogs } from './stage.ts'

/** After a rest, a checkpoint covers the last write. */
export const moments = ['running', 'stopped', 'killed', 'killed-without-rest'] as const
export type Moment = typeof moments[number]

export interface Case {
  readonly log: Log
  readonly harm: Harm
  readonly copies: number
}

export interface Round {
  readonly brokers: number
  readonly cases: readonly Case[]
}

const restMs = 3000
/** How long a log may take that must be served, and how long the others are watched at least. */
const [patienceMs, watchMs] = [60_000, 12_000]
const alarmingRules = ['DamageNotRepaired', 'QuarantinedPartitions', 'OfflinePartitions', 'NoController']
const flags = ['--threads', '1', '--monitor-interval', '1s', '--alerts-for', '2s']

/** Returns what has gone wrong. */
export async function faultsOf (round: Round, moment: Moment, root: string | undefined): Promise<string[]> {
  const { brokers, cases } = round
  await using folder = await mkdtempDisposable(join(tmpdir(), 'ringmq-damage-'))
  await using stack = new AsyncDisposableStack()
  const cluster = await Cluster.start({
    network: await openNetwork('plain', brokers),
    folder: folder.path,
    flags,
    root
  })
  stack.defer(async () => await cluster.close())
  const stage = new Stage(cluster, Math.max(1, cases.filter(({ log }) => typeof log === 'number').length))
  const all = async (step: 'stop' | 'kill'): Promise<unknown> =>
    await Promise.all(cluster.running.map(async ({ index }) => await cluster[step](index)))
  const restart = async (): Promise<void> => {
    await all('stop')
    await stage.start()
    for (const name of topicsWithLogs) await cluster.isHealthy(name, hang.ms)
  }

  await stage.create()
  await stage.write(6)
  // A clean stop leaves each kind of file, and the next term.
  await restart()
  await stage.write(1)
  // A broker serves what it has just written from its memory, or without a check.
  if (moment === 'running') await restart()
  const places = await stage.locate(cases.map(({ log }) => log))
  const isKilled = moment.startsWith('killed')
  if (isKilled && brokers > 1) {
    if (moment === 'killed') await sleep(restMs)
    // The first victim misses messages, which an election that it wins would erase.
    await cluster.kill(0)
    await stage.write(1)
  }
  if (moment !== 'killed-without-rest') await sleep(restMs)
  if (moment !== 'running') await all(isKilled ? 'kill' : 'stop')
  for (const [index, { harm, copies }] of cases.entries()) {
    const { folder, leader } = places[index]!
    // Too high a term above the checkpoint looks like one that a follower has not saved yet, so a replica with peers
    // cuts that batch off. It is lost only after a kill and the same flip in every copy.
    if (moment === 'killed-without-rest' && copies === 3 && harm === 'last partitionLeaderEpoch') continue
    for (let copy = 0; copy < copies; copy++) {
      inflict(harm, join(cluster.nodes[((isKilled ? 0 : leader) + copy) % brokers]!.dataDir, folder))
    }
  }
  const faults = moment === 'running' ? await judge(stage, round, 'while they run') : []
  await all('kill')
  await stage.start()
  return [...faults, ...await judge(stage, round, 'after the start')]
}

/** Whether the log may stay unserved: no copy is intact, or most have lost everything, and so cannot vote. */
const mayFail = ({ harm, copies }: Case, brokers: number): boolean =>
  copies === brokers || (copies > brokers / 2 && (harm === 'no .log' || harm === 'no folder'))

async function judge (stage: Stage, { brokers, cases }: Round, when: string): Promise<string[]> {
  const caseOf = (log: Log): Case | undefined => cases.find(one => one.log === log)
  const mayLack = (log: Log): boolean =>
    [caseOf(log), caseOf('metadata')].some(one => one !== undefined && mayFail(one, brokers))
  // The SDK waits for a repair until its timeout.
  const client = stage.connect(cases.some(({ copies }) => copies === brokers) ? watchMs : patienceMs)
  const stop = new AbortController()
  const growing = await stage.read(client, stop.signal)
  let view: Metadata | undefined
  for (let waitedMs = 0; waitedMs < patienceMs; waitedMs += 1000) {
    await sleep(1000)
    view = (await stage.cluster.views(null))[0]
    const isHopeless = (read: Read): boolean => waitedMs >= watchMs && mayLack(read.log) && isTold(read, view)
    if (growing.every(read => read.outcome !== undefined || isHopeless(read))) break
  }
  const reads = structuredClone(growing)
  stop.abort()
  await client.close({ timeout: 0 }).catch(() => {})

  const isAlarmed = reads.some(({ found, expected }) => found.length < expected.length) && await alarms(stage)
  return reads.flatMap(read => {
    const { log, reader, expected, found, outcome } = read
    const { harm = 'no harm', copies = 0 } = caseOf(log) ?? {}
    const name = log === 'metadata' ? log : partitionOf(log).join('-')
    const fault = (text: string): string => `${name}, ${harm} in ${copies} of ${brokers}: ${when}, ${reader} ${text}`
    const share = `${found.length} of ${expected.length}`
    if (found.some((one, index) => one !== expected[index])) return fault('gets changed data, or skips some')
    if (found.length === expected.length) return []
    if (outcome === 'end') return fault(`ends without an error after ${share}`)
    if (!mayLack(log)) return fault(`gets only ${share}, although a copy is intact: ${outcome ?? 'it waits'}`)
    if (outcome === undefined && !isTold(read, view)) return fault(`waits without an error after ${share}`)
    return isAlarmed ? [] : fault(`gets only ${share}, and no alert fires`)
  })
}

/** Whether a reader that waits has got an error. kcat and Java retry LEADER_NOT_AVAILABLE in silence. */
function isTold ({ log, hasWarned }: Read, view: Metadata | undefined): boolean {
  if (hasWarned) return true
  if (log === 'metadata') return view === undefined
  const [name, index] = partitionOf(log)
  const partition = view?.topics.find(one => one.name === name)?.partitions.find(one => one.index === index)
  return (partition?.leaderId ?? -1) < 0
}

/** Whether a critical alert about the damage fires, or no broker has started. */
async function alarms (stage: Stage): Promise<boolean> {
  await using client = stage.connect(watchMs)
  for (let tries = 0; tries < 10 && stage.cluster.running.length > 0; tries++) {
    const alerts = await client.admin().listAlerts().catch(() => undefined)
    if (alerts?.firing.some(({ rule }) => alarmingRules.includes(rule)) === true) return true
    await sleep(1000)
  }
  return stage.cluster.running.length === 0
}
