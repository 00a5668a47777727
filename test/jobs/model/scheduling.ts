/** The calls for schedules. All schedules of a program tick once an hour, and one tick falls into the program. */
import type { Client } from './client.ts'
import type { Model, Plan, Schedule } from './model.ts'
import { described, nameIn } from './plans.ts'

const hourMs = 3_600_000

const undelayed = (plan: Plan): Plan => ({ ...plan, delay: 'none', children: plan.children.map(undelayed) })

/** Names belong to their topics, so all topics use the same. */
const name = 's'

export async function setSchedule (client: Client): Promise<void> {
  const { dice, queue, program: { plans, tickMs } } = client
  const plan = undelayed(
    dice.chance(0.4) ? plans.tree(dice, 1, dice.pick(['fail', 'run'])) : plans.tree(dice, 0)
  )
  const overlap = dice.pick(['skip', 'allow'])
  const timing = { every: hourMs, offset: tickMs % hourMs, window: '30m', overlap } as const
  await client.call(
    'stores',
    `setSchedule ${name} ${overlap} ${described(plan)}`,
    async () => await queue.setSchedule(client.real(name), plans.toPut(plan), timing),
    (model, _, { effect, endMs }) => {
      const tick = effect === 'certain' && endMs < tickMs ? 'sure' : 'unsure'
      return model.setSchedule({ name, plan, skipsOverlap: overlap === 'skip', tick })
    }
  )
}

interface Target {
  readonly text: string
  readonly args: [name: string, options: { topic?: string }]
  /** Applies a step to the schedule. */
  readonly step: (model: Model, ifMissing: unknown, step: (schedule: Schedule) => unknown) => unknown
}

/** Names a schedule with its topic, or sometimes without. */
function targetOf (client: Client, given?: string): Target {
  const chosen = given ?? client.anyTopic()
  const topic = given === undefined && client.dice.chance(0.2) ? undefined : chosen
  return {
    text: `${name}@${topic ?? 'any'}`,
    args: [client.real(name), topic === undefined ? {} : { topic: client.real(topic) }],
    step: (model, ifMissing, step) => {
      const [schedule, other] = model.schedulesNamed(name, topic)
      return other !== undefined ? 'INVALID_ARGUMENT' : schedule === undefined ? ifMissing : step(schedule)
    }
  }
}

export async function deleteSchedule (client: Client, topic?: string): Promise<void> {
  const { text, args, step } = targetOf(client, topic)
  await client.call(
    'changes',
    `deleteSchedule ${text}`,
    async () => await client.queue.deleteSchedule(...args),
    model =>
      step(model, false, schedule => {
        model.schedules = model.schedules.filter(other => other !== schedule)
        return true
      })
  )
}

export async function pauseSchedule (client: Client): Promise<void> {
  const { text, args, step } = targetOf(client)
  const verb = client.dice.pick(['pauseSchedule', 'resumeSchedule'])
  await client.call(
    'changes',
    `${verb} ${text}`,
    async () => await client.queue[verb](...args),
    model =>
      step(model, 'NOT_FOUND', schedule => {
        schedule.isPaused = verb === 'pauseSchedule'
        if (schedule.isPaused && schedule.tick === 'sure') schedule.tick = 'unsure'
        return 'ok'
      })
  )
}

export async function triggerSchedule (client: Client): Promise<void> {
  const { text, args, step } = targetOf(client)
  await client.call(
    'stores',
    `triggerSchedule ${text}`,
    async () => client.learn(await client.queue.triggerSchedule(...args)),
    (model, seen) => step(model, 'NOT_FOUND', schedule => model.idOf(model.run(schedule), seen))
  )
}

export async function getSchedule (client: Client): Promise<void> {
  const { text, args, step } = targetOf(client)
  await client.call('reads', `getSchedule ${text}`, async () => {
    const schedule = await client.queue.getSchedule(...args)
    if (schedule === undefined) return {}
    const { job, isPaused = false, lastRun, nextTickMs } = schedule
    return { name: nameIn(job.body), isPaused, lastRun: lastRun?.jobId, hasTicked: nextTickMs > client.program.tickMs }
  }, (model, seen) =>
    step(model, {}, ({ plan, isPaused, lastRun, tick }) => ({
      name: plan.name,
      isPaused,
      lastRun: lastRun === -1 ? undefined : model.idOf(model.jobs[lastRun]!, seen?.lastRun),
      hasTicked: tick === 'unsure' ? seen?.hasTicked : tick === 'over'
    })))
}
