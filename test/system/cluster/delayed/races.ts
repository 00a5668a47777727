/**
 * Cancels, replacements and releases race with the due times of their targets while leaders are killed. Afterwards the
 * log of every replica must equal its sequential reading.
 */
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { nextOffsetOf } from '../../../../src/protocol/record/record-batch.ts'
import { storedBatches } from '../replica-logs.ts'
import { Calls } from './calls.ts'
import { Killer } from './killer.ts'
import { eventsOf } from './race-log.ts'
import { type Fate, readInOrder, type Sent } from './race-reading.ts'
import { RaceSender } from './race-sender.ts'
import type { Stage } from './stage.ts'
import type { Topic } from './topic.ts'

const perSecond = 2000
const everyMs = 20
/** The most races that run at once. During an outage, further ones wait. */
const runningMax = 6000
const laterMs = [300, 600] as const
/** When a signal is sent, relative to its target's due time. */
const signalMs = [-40, 10] as const
/** When a delayed signal is due, relative to its target: so close that they often share a delivery. */
const chainMs = [-2, 1] as const
/** One in so many messages is in a transaction. */
const transactsEvery = 6
const problemsMax = 20

export async function raceSignals (stage: Stage): Promise<string> {
  const { messages: count } = stage.options
  await using topic = await stage.createTopic('races', undefined, { 'ringmq.delay': 'true' })
  await using sender = new RaceSender(stage, topic.name)
  const faults = stage.faults
  const pace = Math.min(0.5, 0.05 + count / perSecond / 20)
  await using killer = new Killer(stage, async () => await stage.someLeader(topic), pace)
  const calls = new Calls()
  let running = 0
  for (let begun = 0; begun < count; await pause(everyMs)) {
    const end = Math.min(count, begun + perSecond * everyMs / 1000, begun + runningMax - running)
    for (; begun < end; begun++) {
      const key = `race-${begun}`
      running++
      calls.begin(async () => await race(stage, sender, key).finally(() => running--))
    }
  }
  await calls.end()
  await killer.end()
  await sender.end()
  await topic.nothingWaits()
  const fates = await checkLogs(stage, topic, sender)
  const counts = Object.entries(Object.groupBy(fates, fate => fate)).map(([fate, all]) => `${all.length} ${fate}`)
  return `${count - sender.uncertainKeys.size} of ${count} races equal a sequential reading of each replica's log, ` +
    `${sender.uncertainKeys.size} had a failed call; ${
      stage.faults - faults
    } kills; ${sender.inTransactions} of ${sender.sent.length} ` +
    `messages in transactions; ${counts.sort().join(', ')}`
}

async function race (stage: Stage, sender: RaceSender, key: string): Promise<void> {
  const send = async (message: Omit<Sent, 'sentMs' | 'key'>): Promise<boolean> =>
    await sender.send({ key, ...message }, stage.below(transactsEvery) === 0)
  // On a busy machine, targets are due later and signals are sent earlier, so that they still meet.
  const latencyMs = Math.ceil(sender.latencyMs)
  const afterMs = stage.between(...laterMs) + 3 * latencyMs
  const isHeld = stage.below(3) === 0
  const dueMs = Date.now() + afterMs
  const untilDueMs = ([least, most]: readonly [number, number]): number =>
    Math.max(0, dueMs - Date.now() + stage.between(least, most))
  if (!await send({ claim: 'id', ...isHeld ? { holdMs: afterMs, delayMs: stage.below(20) } : { delayMs: afterMs } })) {
    return
  }
  const one = async (): Promise<void> => {
    const signal = isHeld && stage.below(4) > 0 ? 'release' : 'cancel'
    const kind = stage.below(5)
    if (kind > 0) await pause(untilDueMs([signalMs[0] - latencyMs, signalMs[1]]))
    if (kind === 0) await send({ signal, delayMs: untilDueMs(chainMs) })
    else if (kind > 2) await send({ signal, isSilent: kind === 3 })
    else await send({ claim: 'replace', delayMs: stage.below(20), ...isHeld && { holdMs: stage.below(40) } })
  }
  await Promise.all(stage.below(3) === 0 ? [one(), one()] : [one()])
}

/** @returns the fates of the delayed and held messages. @throws with what is wrong */
async function checkLogs (stage: Stage, topic: Topic, sender: RaceSender): Promise<Fate[]> {
  const { cluster } = stage
  const { sent, uncertainKeys } = sender
  await cluster.isHealthy(topic.name, 60_000)
  const id = (await cluster.check([topic.name])).topics[0]!.topicId
  const fates: Fate[] = []
  for (const [partition, acknowledged] of sender.acknowledged) {
    let logs: Uint8Array[][] = []
    await cluster.eventually(`the replicas of partition ${partition} have the same end`, 60_000, async () => {
      logs = cluster.nodes.map(({ dataDir }) => [...storedBatches(join(dataDir, 'topics', `${id}-${partition}`))])
      return new Set(logs.map(batches => nextOffsetOf(batches.at(-1)!, 0))).size === 1
    })
    const readings = logs.map(batches => {
      const events = eventsOf(batches, acknowledged)
      const stored = events.filter(({ kind }) => kind === 'stored').length
      if (stored < acknowledged.size) throw new Error(`partition ${partition} lacks acknowledged messages`)
      // An expiry without an acknowledged message belongs to an uncertain key.
      const numberOf = (event: typeof events[number]): number | undefined =>
        event.kind === 'expired' ? acknowledged.get(event.storedAt) : event.number
      return readInOrder(
        sent,
        events.filter(event => {
          const number = numberOf(event)
          return number === undefined ? uncertainKeys.size === 0 : !uncertainKeys.has(sent[number]!.key)
        })
      )
    })
    const problems = readings.flatMap(({ problems }) => problems)
    if (problems.length > 0) {
      throw new Error(
        `partition ${partition} has ${problems.length} problems:\n${problems.slice(0, problemsMax).join('\n')}`
      )
    }
    for (const fate of readings[0]!.fates.values()) fates.push(fate)
  }
  return fates
}
