/** One broker of three half fails for good. All work must resume, leaders must come to rest, and an alert must fire. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { groupsTopic, jobsTopic, transactionsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { type FaultName, faults } from './faults.ts'
import type { Ledger } from './ledger.ts'
import { type Stage, stepMsMax } from './stage.ts'

/**
 * Where the leaders are for each role of the victim, counted from the active controller. In the first three, the
 * controller, the coordinators and the data are on three different brokers.
 */
export const roles = {
  data: { victim: 2, coordinators: 1, data: 2, jobs: 1 },
  metadata: { victim: 0, coordinators: 1, data: 2, jobs: 1 },
  coordinator: { victim: 1, coordinators: 1, data: 2, jobs: 2 },
  jobs: { victim: 1, coordinators: 0, data: 2, jobs: 1 },
  all: { victim: 0, coordinators: 0, data: 0, jobs: 0 },
  // The usual placement, in which clients are connected to every broker: the victim leads a third of the data.
  spread: { victim: 0, coordinators: 0, data: undefined, jobs: 0 }
}
export type Role = keyof typeof roles

export function servesPrograms (role: Role): boolean {
  const { victim, coordinators, data } = roles[role]
  return victim === coordinators || victim === data
}

export const seconds = (ms: number): string => ms === Infinity ? 'not yet' : `${(ms / 1000).toFixed(1)} s`

export async function failOneBroker (
  stage: Stage,
  name: FaultName,
  role: Role,
  note: (line: string) => void
): Promise<void> {
  const { cluster, ledgers } = stage
  const fault = faults[name]
  const victim = await arrange(stage, role, name === 'frozen' && servesPrograms(role))
  const peer = (victim + 2) % 3
  const epochsBefore = await stage.epochs()
  const beganMs = performance.now()
  await fault.begin(stage, victim, peer)
  const suspects = (fault.isBetween === true ? [victim, peer] : [victim]).map(index => cluster.nodes[index]!.name)
  const alert = awaitAlert(stage, suspects, fault.cause)
  const { epochs, changedAtMs, isAtRest } = await awaitRest(stage, epochsBefore, alert)
  const late = notePauses(ledgers, beganMs, note)
  for (const line of stage.errors) note(line)
  note(
    `watched for ${seconds(performance.now() - beganMs)}; leader epochs rose by ${epochs - epochsBefore}, last after ${
      seconds(changedAtMs - beganMs)
    }`
  )
  note(`alert: ${await alert}`)
  note(`all ${await stage.checkNothingIsLost()} acknowledged messages are there`)
  assert.ok(late.length === 0, `beside ${cluster.nodes[victim]!.name}, ${late.join(', ')} did not resume in time`)
  assert.ok(isAtRest, 'the leaders did not come to rest')
}

/** Notes when each kind of work resumed, and returns the kinds that missed their goal. */
export function notePauses (ledgers: readonly Ledger[], beganMs: number, note: (line: string) => void): string[] {
  const late: string[] = []
  for (const ledger of ledgers) {
    const times = ledger.kinds.map(kind => {
      const tookMs = ledger.resumedAtMs(kind) - beganMs
      const pause = tookMs === Infinity ? '' : ` (last pause ${seconds(ledger.lastPauseMs(kind))})`
      if (tookMs > ledger.goalMs) late.push(`${ledger.name}'s ${kind}${pause}`)
      return `${kind} ${tookMs < 0 ? '-' : seconds(tookMs)}`
    })
    note(`${ledger.name} (goal ${seconds(ledger.goalMs)}): ${times.join(', ')}`)
  }
  return late
}

/** Returns the index of the broker that leads a partition in a role. */
export function leaderIn (role: Role, controller: number, topic: string, partition: number): number {
  const { coordinators, data, jobs } = roles[role]
  const places = { [groupsTopic.name]: coordinators, [transactionsTopic.name]: coordinators, [jobsTopic.name]: jobs }
  return (controller + (places[topic] ?? data ?? partition)) % 3
}

/** Places the leaders, starts the load, and returns the victim. */
async function arrange (stage: Stage, role: Role, willFreeze: boolean): Promise<number> {
  const { victim } = roles[role]
  // The start of the clients can pause a small machine for long enough to cause elections.
  for (let attempt = 0, placedFor = -1; attempt < 6; attempt++) {
    await stage.cluster.isWhole()
    const controller = await stage.cluster.controller() ?? 0
    await stage.place((topic, partition) => leaderIn(role, controller, topic, partition))
    if (controller === placedFor) return (controller + victim) % 3
    if (attempt === 0) await stage.startLoad((controller + victim) % 3, willFreeze)
    placedFor = controller
  }
  throw new Error('the controller keeps moving without a fault')
}

/** Waits until all work is steady and no leader changes, or until a client has missed its goal. */
async function awaitRest (
  stage: Stage,
  epochs: number,
  alert: Promise<unknown>
): Promise<{ epochs: number, changedAtMs: number, isAtRest: boolean }> {
  const { ledgers, settings: { restMs, gapMs } } = stage
  const beganMs = performance.now()
  const endMs = beganMs + Math.max(...ledgers.map(({ goalMs }) => goalMs)) + 2 * restMs
  // Leaders may begin to move only when the cluster has noticed the fault.
  let noticedAtMs = Infinity
  alert.catch(() => {}).then(() => (noticedAtMs = performance.now()))
  for (let changedAtMs = beganMs;; await sleep(500)) {
    const latest = await stage.epochs().catch(() => epochs)
    const nowMs = performance.now()
    if (latest > epochs) [epochs, changedAtMs] = [latest, nowMs]
    const isAtRest = nowMs - changedAtMs > Math.max(restMs, gapMs)
    const isDecided = ledgers.every(({ unsteady, goalMs }) =>
      unsteady.length === 0 || nowMs - beganMs > goalMs + restMs
    )
    if ((isAtRest && isDecided && nowMs - noticedAtMs > gapMs) || nowMs > endMs) {
      return { epochs, changedAtMs, isAtRest }
    }
  }
}

async function awaitAlert ({ client, cluster }: Stage, brokers: readonly string[], cause: RegExp): Promise<string> {
  let summaries: string[] = []
  let found: string | undefined
  await cluster.eventually(
    () => `an alert names ${brokers.join(' or ')} and ${cause}: ${summaries.join('; ')}`,
    stepMsMax,
    async () => {
      const { firing } = await client.admin().listAlerts()
      summaries = firing.map(({ summary }) => summary)
      found = firing.find(({ subject, summary, remedy }) =>
        brokers.includes(subject) && cause.test(`${summary} ${remedy}`)
      )?.summary
      return found !== undefined || await sleep(500, false)
    }
  )
  return found!
}
