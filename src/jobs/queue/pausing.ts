/** Pauses and resumes topics. A misspelt name is refused, because the real topic would go on as before. */
import { invalidArgument, RingMQError, shown } from '../../client/errors/error.ts'
import { checkedTopic, checkOptions } from './arguments.ts'
import type { QueueCore } from './queue-core.ts'
import type { PauseOptions } from './queue-options.ts'
import { changes } from './relations.ts'

export async function setPaused (
  core: QueueCore,
  topic: string,
  isPaused: boolean,
  options: PauseOptions = {}
): Promise<void> {
  checkedTopic(topic)
  checkOptions(options, ['force'])
  const { force = false } = options
  if (typeof force !== 'boolean') throw invalidArgument('force', force, 'true or false')
  await core.use('control', async storage => {
    if (!force && !core.usedTopics.has(topic) && !await isKnown(core, topic)) {
      const remedy = isPaused ? '; to pause it before its first job, pass { force: true }' : ', and is not paused'
      throw new RingMQError('NOT_FOUND', `the tube ${shown(topic)} has no jobs, schedules or limits${remedy}`)
    }
    core.usedTopics.add(topic)
    await storage.setPaused(topic, isPaused)
  }, changes.setting(topic))
}

async function isKnown ({ storage }: QueueCore, topic: string): Promise<boolean> {
  if (await storage.isPaused!(topic) || await storage.knowsTopic?.(topic) === true) return true
  const signs = await Promise.allSettled([
    storage.search!(topic, { text: '', withFinished: true }).then(({ jobs }) => jobs.length > 0),
    storage.counts(topic).then(counts => counts.size > 0),
    storage.limits?.(topic).then(limits => Object.keys(limits).length > 0),
    storage.listSchedules?.().then(schedules => schedules.some(schedule => schedule.topic === topic))
  ])
  if (signs.some(sign => sign.status === 'fulfilled' && sign.value === true)) return true
  // A user who may pause a topic need not have the right to read it, so only an outage is an error.
  for (const sign of signs) if (sign.status === 'rejected' && (sign.reason as RingMQError).canRetry) throw sign.reason
  return false
}
