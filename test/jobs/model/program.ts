/**
 * Runs one random program: a few clients make calls at the same time while faults strike. Then one client ends all
 * remaining jobs and reads every status, so that lost, doubled and stuck jobs show.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import type { JobQueue, RingMQError } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'
import { check, type Violation } from './checker.ts'
import { Client, type Process, type Program } from './client.ts'
import { cancel, cancelByKey, deleteById, kick, pause, put, putBatch, putFlow, setLimits } from './controlling.ts'
import { Dice } from './dice.ts'
import { History } from './history.ts'
import { Link } from './link.ts'
import { children, findId, isPaused, peek, peekBatch, search, stats, status, waitFor } from './observing.ts'
import { Plans } from './plans.ts'
import { deleteSchedule, getSchedule, pauseSchedule, setSchedule, triggerSchedule } from './scheduling.ts'
import { Scope } from './sites.ts'
import { recordUnseenClaims } from './unseen-claims.ts'
import { finish, reserve, runTask, stopTask, work } from './working.ts'

type Action = (client: Client) => Promise<unknown>

/** A program takes some of these groups. Leaving features out makes the others meet more often. */
const changes: readonly Action[][] = [
  [put, put, putBatch],
  [putFlow, putFlow],
  [work, work, reserve],
  [runTask, runTask, runTask],
  [stopTask, stopTask],
  [setLimits],
  [deleteById, deleteById],
  [cancel, cancel, cancelByKey],
  [kick, kickBuried],
  [waitFor],
  [pause, isPaused],
  [setSchedule, setSchedule, deleteSchedule, pauseSchedule, triggerSchedule, getSchedule]
]
const reads: readonly Action[] = [stats, status, peek, children, peekBatch, search, findId]

const stepsPerClient = 8
/** Only a program that hangs takes this long. */
const programMsMax = 200_000
let programs = 0

export const isFullSeed = (seed: number): boolean => seed % 10 === 0

export async function runProgram (
  seed: number,
  given: Pick<Program, 'library' | 'site' | 'count' | 'without'>
): Promise<Violation | undefined> {
  const { library, site } = given
  const dice = new Dice(seed)
  const name = `p${++programs}`
  const traits = { hasLimits: site.lacksLimits !== true, isFull: isFullSeed(seed) }
  const history = new History()
  const program: Program = {
    ...given,
    ...traits,
    effectOfFailure: site.commitsLate === true || (traits.isFull && site.repeatsRefused === true)
      ? 'unknown'
      : 'optional',
    history,
    plans: new Plans(name, dice, traits),
    ids: new Set(),
    waits: [],
    ending: new AbortController(),
    tickMs: Infinity
  }
  await using scope = new Scope()
  const processes: Process[] = []
  // One queue has no proxy, which would double the cost of its requests. It ends the remaining jobs.
  const direct = dice.below(2)
  for (const latencyMs of [0, dice.pick([0, 0, 2]), dice.pick([0, 5, 20])]) {
    const link = processes.length === direct
      ? undefined
      : Object.assign(new Link(site.commitsLate !== true), { latencyMs })
    const storage = await site.storage({ name, link, scope, isFull: traits.isFull })
    const noteSeen = recordUnseenClaims(storage, link, `q${processes.length}`, program, dice.fork())
    processes.push({ queue: new library.JobQueue({ storage }), link, reserved: [], noteSeen })
    if (!storage.isShared) break
  }
  scope.teardown(async () => await Promise.all(processes.map(async ({ queue }) => await queue.stop({ timeout: 0 }))))
  await Promise.all(processes.map(async ({ queue }) => await until(async () => await starts(queue))))
  const spare = dice.below(6)
  if (traits.isFull && site.squeeze === undefined) await fill(processes[0]!.queue, spare)
  program.tickMs = Date.now() + dice.pick([20, 100, 400])
  // Two clients share the first queue, and the last client only observes.
  const clients = [0, 0, 1, 2].map((at, index) => {
    const process = at % processes.length
    return new Client(`q${process}/c${index}`, program, processes[process]!, dice.fork())
  })
  const problem = await Promise.race([
    act(clients, dice).then(async () => await drain(clients)).catch((error: Error) => error.stack),
    sleep(programMsMax, 'the program hangs', { signal: program.ending.signal }).catch(() => undefined)
  ])
  program.ending.abort('abandoned wait')
  const freedoms = { ...site.freedoms, dropsResults: traits.isFull }
  return check(history, freedoms, program.tickMs) ??
    (problem === undefined ? undefined : { summary: problem, details: history.lines() })
}

async function act (clients: readonly Client[], dice: Dice): Promise<void> {
  const { hasLimits, plans, without } = clients[0]!.program
  const exists = (action: Action): boolean =>
    (hasLimits || action !== setLimits) &&
    without?.test(action.name) !== true
  const polls = [stats, ...reads.filter(() => dice.chance(0.5)).filter(exists)]
  const poll: Action = async client => await client.dice.pick(polls)(client)
  const first = dice.pick([put, putFlow])
  const actions = [first, work, work, poll, ...changes.filter(() => dice.chance(0.45)).flat()].filter(exists)
  const faultChance = dice.pick([0, 0.1, 0.2])
  if (dice.chance(0.4) && exists(setLimits)) { for (const topic of plans.topics) await setLimits(clients[0]!, topic) }
  await Promise.all(clients.map(async (client, index) => {
    const own = client.dice
    client.faultChance = faultChance
    for (let step = 0; step < stepsPerClient; step++) {
      // What a step finds depends on timing, which must not change the later steps.
      client.dice = own.fork()
      const choices = step > 0 ? actions : index === 0 ? [first] : [first, work]
      await (client === clients.at(-1) ? (step === 0 ? stats : poll) : own.pick(choices))(client)
      if (own.chance(0.5)) await nextTurn()
    }
    client.faultChance = 0
  }))
  for (const { process: { link } } of clients) if (link !== undefined) link.fault = undefined
}

async function kickBuried (client: Client): Promise<void> {
  const [job] = await peekBatch(client, client.anyTopic(), 'buried') ?? []
  if (job !== undefined) await kick(client, job.id)
}

/** @returns a problem that the history does not show */
async function drain (clients: readonly Client[]): Promise<string | undefined> {
  const client = clients.find(({ process }) => process.link === undefined) ?? clients[0]!
  const { plans, history, ids, waits } = client.program
  const has = (text: string): boolean => history.calls.some(call => call.text.startsWith(text))
  const complete = async (worker: Client): Promise<void> => {
    for (const held of worker.held.splice(0)) await finish(worker, held, { to: 'done', result: plans.name('r') })
  }
  await Promise.all(clients.map(complete))
  if (has('setSchedule')) { for (const topic of plans.topics) await deleteSchedule(client, topic) }
  const left = new Set(plans.topics)
  for (let round = 0; left.size > 0; round++) {
    if (round === 25) return 'some jobs never end'
    // A server may be full for a while, or be late with a cancellation.
    if (round > 5) await sleep(10 * 1.3 ** round)
    for (const topic of left) {
      const counts = await stats(client, topic)
      if (counts === undefined) continue
      if (Object.keys(counts).length === 0) left.delete(topic)
      for (const [state, end] of [['reserved', cancel], ['buried', kick], ['delayed', kick]] as const) {
        if (state in counts) { for (const { id } of await peekBatch(client, topic, state) ?? []) await end(client, id) }
      }
      if (!('ready' in counts)) continue
      await reserve(client, topic, 100)
      if (client.held.length === 0 && has(`pause ${topic}`)) await pause(client, topic, false)
      // A concurrency of 1 would take a round for each job.
      if ((client.held.length === 0 || round >= 3) && has(`setLimits ${topic}`)) await setLimits(client, topic, {})
      await complete(client)
      // On a busy machine, a brief TTR may expire every time.
      if (round < 3) continue
      for (const { id, name } of await peekBatch(client, topic, 'ready') ?? []) {
        if (plans.briefNames.has(name)) await cancel(client, id)
      }
    }
  }
  await Promise.all([...waits, ...[...ids].map(async id => await status(client, id))])
  return undefined
}

async function starts (queue: JobQueue): Promise<boolean> {
  return await queue.start().then(() => true, (error: RingMQError) => error.canRetry ? false : Promise.reject(error))
}

/** Puts jobs until the storage refuses one, and then deletes a few. */
async function fill (queue: JobQueue, spare: number): Promise<void> {
  const ids: number[] = []
  try {
    while (ids.length < 100) ids.push(await queue.put('ballast', Buffer.alloc(16_000), { keep: '1h' }))
  } catch (error) {
    if ((error as RingMQError).code !== 'QUEUE_FULL') throw error
  }
  for (const id of ids.slice(0, spare + 1)) await queue.delete(id)
}
