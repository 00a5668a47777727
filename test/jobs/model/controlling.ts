/** The calls that put jobs, and those that change a job without having reserved it. */
import type { Client } from './client.ts'
import { type Call, shown } from './history.ts'
import type { Limits, Plan } from './model.ts'
import { described, idempotencyKeys } from './plans.ts'

const keyUsed = 'IDEMPOTENCY_KEY_USED'

/** @param isInHandler  whether the plan may have the key of the running job, which only `add` accepts */
export async function put (
  client: Client,
  plan = client.program.plans.job(client.dice),
  isInHandler = false
): Promise<void> {
  const { queue, dice, program: { plans } } = client
  const flow = plans.toPut(plan)
  const { topic, body, ...options } = flow
  const isFlow = plan.children.length > 0
  const text = `${isFlow ? 'Flow' : ''} ${described(plan)}`
  if (dice.chance(0.7) || isInHandler) {
    await client.call('stores', `add${text}`, async () => {
      const { id, isNew } = await (isFlow ? queue.addFlow(flow) : queue.add(topic, body, options))
      return { id: client.learn(id), isNew }
    }, (model, seen, call) => model.add(plan, seen?.id, overlaps(client, call)))
  } else {
    await client.call(
      'stores',
      `put${text}`,
      async () => client.learn(await (isFlow ? queue.putFlow(flow) : queue.put(topic, body, options))),
      (model, seen, call) => model.refuses(plan) ? keyUsed : model.add(plan, seen, overlaps(client, call)).id
    )
  }
}

/** Returns a test for jobs whose own put had not ended when this one began. */
const overlaps = ({ program: { history } }: Client, call: Call) => ({ name }: Plan): boolean =>
  history.calls.some(other =>
    other !== call && other.text.includes(` ${name}@`) && (other.end > call.start || other.effect === 'unknown')
  )

export const putFlow = (client: Client): Promise<void> => put(client, client.program.plans.flow(client.dice))

/** A Redis Cluster refuses a batch for several topics. */
export async function putBatch (client: Client, topic = client.anyTopic()): Promise<void> {
  const { queue, dice, program: { plans } } = client
  const batch = Array.from({ length: 2 + dice.below(2) }, () => ({ ...plans.job(dice), topic }))
  const keys = batch.flatMap(plan => plan.idempotencyKey ?? [])
  await client.call(
    'stores',
    `putBatch ${batch.map(described).join(', ')}`,
    async () => (await queue.putBatch(batch.map(plan => plans.toPut(plan)))).map(id => client.learn(id)),
    (model, seen, call) =>
      new Set(keys).size < keys.length || batch.some(plan => model.refuses(plan))
        ? keyUsed
        : batch.map((plan, index) => model.add(plan, seen?.[index], overlaps(client, call)).id)
  )
}

export const cancel = (client: Client, id = client.anyId()): Promise<boolean | undefined> =>
  client.call(
    'changes',
    `cancel #${id}`,
    async () => await client.queue.cancel(id),
    model => model.cancel(model.find(id), true)
  )

export async function cancelByKey (client: Client, topic = client.anyTopic()): Promise<void> {
  const idempotencyKey = client.dice.pick(idempotencyKeys)
  await client.call(
    'changes',
    `cancelByKey ${topic} ${idempotencyKey}`,
    async () => await client.queue.cancel({ topic: client.real(topic), idempotencyKey }),
    (model, _, call) => model.cancel(model.labelled(model.recall(call.start)), true)
  )
  client.lookedFirst(model => model.holderOf(topic, idempotencyKey)?.label ?? 'none')
}

/**
 * Completes a job that the queue holds through `reserve`, or that the calling handler runs. It cancels any other, and
 * interrupts its relatives only if it has found the job running.
 */
export async function deleteById (client: Client, id = client.anyId(), handlerToken?: string): Promise<void> {
  const { reserved } = client.process
  const token = handlerToken ?? reserved.findLast(({ job, isEnding }) => job.id === id && !isEnding)?.token ?? 'none'
  await client.call('changes', `delete #${id}`, async () => await client.queue.delete(id), (model, _, call) => {
    const wasRunning = model.recall(call.start) === 'reserved'
    const job = model.find(id)
    // While a call of this queue reserves or releases the job, either may come first.
    const isOwn = job?.token === token ||
      (reserved.some(held => held.token === job?.token) && model.choose([true, false])!)
    if (isOwn) return model.finish(job, { to: 'done' })
    // The call may have found the job before it finished, or may be a late completion.
    if (job !== undefined && model.stateOf(job) === 'gone' && model.choose([true, false])!) return model.forget(job)
    // A worker may complete its job late, unless the job is with another worker.
    const mayBeLate = job?.plan.isBrief === true &&
      (token !== 'none' || reserved.some(({ job, endedAt = Infinity }) => job.id === id && endedAt > call.start))
    if (mayBeLate && (handlerToken !== undefined || model.choose([true, false])!)) {
      return ['ready', 'delayed', 'buried'].includes(model.stateOf(job))
        ? model.finish(job, { to: 'done' })
        : 'NOT_FOUND'
    }
    return model.cancel(job, wasRunning || job?.state === 'reserved') === true ? 'ok' : 'NOT_FOUND'
  })
  client.lookedFirst(model => model.find(id)?.state === 'reserved' ? 'reserved' : 'other')
}

export async function kick (client: Client, id = client.anyId()): Promise<void> {
  await client.call(
    'changes',
    `kick #${id}`,
    async () => await client.queue.kick(id),
    (model, _, call) => model.recall(call.start) === true ? model.makeReady(id) : 'NOT_FOUND'
  )
  client.lookedFirst(model => ['buried', 'delayed', 'blocked'].includes(model.stateOf(model.find(id))))
}

export async function pause (
  client: Client,
  topic = client.anyTopic(),
  isPaused = client.dice.chance(0.4)
): Promise<void> {
  const verb = isPaused ? 'pause' : 'resume'
  // A task makes its topic known, even before the first job.
  await new client.program.library.Task(client.queue, { topic: client.real(topic) }).close()
  await client.call(
    'stores',
    `${verb} ${topic}`,
    async () => await client.queue[verb](client.real(topic)),
    model => model.setPaused(topic, isPaused)
  )
}

export async function setLimits (
  client: Client,
  topic = client.anyTopic(),
  limits: Limits = client.program.plans.anyLimits(client.dice)
): Promise<void> {
  const { rate } = limits
  const period = rate !== undefined && { per: '1d', ...client.program.plans.hasBursts && { burst: rate } } as const
  await client.call(
    'stores',
    `setLimits ${topic} ${shown(limits)}`,
    async () => await client.queue.setLimits(client.real(topic), { ...limits, ...period }),
    model => model.setLimits(topic, limits)
  )
}
