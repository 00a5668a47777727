/**
 * Sets, controls and runs the schedules of a Redis storage.
 *
 * A schedule is stored in two places: a record under its topic, and an entry in the index by name (the directory). It
 * exists only while it has both. No script can change both, so the index entry is added first and removed last. After
 * writing a record, `set` gives the index entry a new version, so that a concurrent deletion cannot remove it.
 */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { afterRun, type Plan, planTrigger } from '../../protocol/domain/schedules/progression.ts'
import type { Position } from '../../protocol/domain/schedules/timetable.ts'
import { schedulesMax } from '../../protocol/domain/schedules/timing.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { aliasOf, rowOf, scheduleOf } from '../schedules/rows.ts'
import {
  chosen,
  jobsOf,
  newSchedule,
  type Schedule,
  seenSchedule,
  type Template,
  templateOf,
  tooManySchedules,
  withJobs,
  withPause
} from '../schedules/schedule.ts'
import { runOf, Ticking } from '../schedules/ticking.ts'
import type { StoredSchedule } from '../storage/storage-control.ts'
import type { NewSchedule, JobScheduleInfo } from '../storage/storage-features.ts'
import { keyIsTaken } from './schedule-scripts.ts'
import type { Argument } from './request.ts'
import type { RedisTopics } from './topics.ts'
import { flowWords } from './words.ts'

/** A schedule as stored in JSON. It also has `lastTopic`, and a `revision` that changes whenever it is set. */
interface ScheduleRecord extends Omit<Template, 'body'> {
  /** The schedule's id. */
  readonly name: string
  readonly rule: string
  readonly position: Position
  readonly lastRun: number
  readonly droppedTicks: number
}

/** A schedule as read from Redis, with the time of the read. */
interface Read extends Schedule {
  readonly text: string
  readonly nowMs: number
  readonly isRunning: boolean
  /** The job that the schedule puts. Its body is empty unless the read asked for it. */
  readonly template: Template
}

type Place = Pick<Schedule, 'id' | 'topic'>

/** The most compare-and-set attempts. One writer wins each conflict, so this many concurrent writers all succeed. */
const triesMax = 1000

export class RedisSchedules {
  readonly #topics: RedisTopics
  /** The key prefix of the index that finds a schedule's topic by the schedule's name. */
  readonly #directory: string
  readonly ticking = new Ticking()

  constructor (topics: RedisTopics) {
    this.#topics = topics
    this.#directory = `${topics.prefix}:{schedules}:`
  }

  async set (given: NewSchedule): Promise<void> {
    const { name, job: { topic } } = given
    const { body, ...options } = templateOf(given)
    let { id } = await this.#register(name, topic)
    for (let left = triesMax; left > 0; left--) {
      const { nowMs, schedules: [before] } = await this.#read(topic, 'one', id)
      const words = wordsOf(before, newSchedule(id, given, nowMs, before), {
        ...options,
        revision: uuidHex(cryptoRandom)
      })
      try {
        if (await this.#topics.run(before ? 'replaceSchedule' : 'addSchedule', topic, [...words, body]) === 0) continue
      } catch (error) {
        if ((error as RingMQError).code === 'QUEUE_FULL') await this.#unregister(name, { id, topic })
        throw error
      }
      const entry = await this.#register(name, topic)
      if (entry.id === id && !entry.isNew) return
      id = entry.id
    }
    throw contended(name)
  }

  async delete (name: string, topic: string | undefined): Promise<boolean> {
    let isDeleted = false
    for (const schedule of await this.#chosen(name, topic, 'one')) isDeleted = await this.#remove(schedule) || isDeleted
    return isDeleted
  }

  async list (): Promise<JobScheduleInfo[]> {
    const topics = new Set(
      await this.#topics.request('read', `${this.#directory}topics`, (client, key) => client.hvals(key))
    )
    const lists = await Promise.all([...topics].map(async topic => {
      const { nowMs, schedules } = await this.#read(topic, 'all', '')
      const homes = await this.#entries('topics', schedules.map(({ id }) => id))
      return schedules.filter((_, index) => homes[index] === topic).map(schedule => seenSchedule(schedule, nowMs))
    }))
    return lists.flat()
  }

  async find (name: string, topic: string | undefined): Promise<StoredSchedule | undefined> {
    const [found] = await this.#chosen(name, topic, 'body')
    return found && withJobs(seenSchedule(found, found.nowMs), jobsOf(found, found.template))
  }

  async setPaused (name: string, topic: string | undefined, isPaused: boolean): Promise<boolean> {
    for (let left = triesMax; left > 0; left--) {
      const [found] = await this.#chosen(name, topic, 'one')
      if (found === undefined) return false
      if (await this.#advance(found, withPause(found, found.nowMs, isPaused))) return true
    }
    throw contended(name)
  }

  async trigger (name: string, topic: string | undefined): Promise<number | undefined> {
    for (let left = triesMax, notBeforeMs = 0; left > 0; left--) {
      const [found] = await this.#chosen(name, topic, 'body')
      if (found === undefined) return undefined
      const plan = planTrigger(found.table, found, { ...found, notBeforeMs })
      const run = await this.#run(found, plan)
      if (typeof run === 'number') return run
      if (run === 'taken') notBeforeMs = plan.tickMs + 1
    }
    throw contended(name)
  }

  /** Runs one batch of the topic's due schedules. Returns the milliseconds to wait before checking again. */
  async tick (topic: string): Promise<number> {
    const { schedules } = await this.#read(topic, 'due', this.ticking.offset(topic))
    try {
      const changes = await Promise.all(schedules.map(async schedule => await this.#step(schedule)))
      const pauseMs = this.ticking.turnPage(topic, changes)
      // If no schedule was due, another process got there first. Return 0 to look up the next due time at once.
      return pauseMs === Infinity ? 0 : pauseMs
    } catch (error) {
      return this.ticking.failed(error)
    }
  }

  /** Advances one due schedule, and puts its job if it should run. Returns false if the schedule has to wait. */
  async #step (due: Read): Promise<boolean> {
    const { id, name, topic, text } = due
    if (this.ticking.plan(due, due.nowMs, due.isRunning) === undefined) return false
    const [[home, homeOfName], { schedules: [found] }] = await Promise.all([
      this.#entries('topics', [id, name]),
      this.#read(topic, 'body', id)
    ])
    const plan = found && this.ticking.plan(found, found.nowMs, found.isRunning)
    // If the index no longer lists the schedule under this topic, stop its runs here. Old data has such records of
    // schedules that were moved to another topic.
    if (home !== topic) await this.#topics.run('endSchedule', topic, [id, text])
    else if (id !== name && homeOfName === topic) await this.#remove(due)
    else if (plan !== undefined && (plan.tickMs === undefined || await this.#run(found!, plan) === 'taken')) {
      await this.#advance(found!, { ...found!, ...afterRun(plan, undefined) })
    }
    return true
  }

  /** Adds the schedule's job. Returns its id, 'stale' if the schedule changed, or 'taken' if it is a duplicate. */
  async #run (schedule: Read, plan: Plan): Promise<number | 'stale' | 'taken'> {
    const { jobs, onChildFailure = '' } = runOf(schedule, schedule.template, plan.tickMs!)
    const [{ registry }, topics] = [this.#topics, [...new Set(jobs.map(({ topic }) => topic))]]
    return await registry.storeWith(await registry.newIds(jobs.length, topics), topics, async ids => {
      const words = [
        ...wordsOf(schedule, { ...schedule, ...afterRun(plan, ids.at(-1)) }),
        ...flowWords(this.#topics, jobs, ids, onChildFailure)
      ]
      const result = await this.#topics.run('runSchedule', schedule.topic, words)
      return result === 1 ? ids.at(-1)! : result === keyIsTaken ? 'taken' : 'stale'
    })
  }

  async #advance (before: Read, after: Schedule): Promise<boolean> {
    return await this.#topics.run('advanceSchedule', before.topic, wordsOf(before, after)) === 1
  }

  async #remove (schedule: Schedule): Promise<boolean> {
    const isRemoved = await this.#topics.run('endSchedule', schedule.topic, [schedule.id]) === 1
    await this.#unregister(schedule.name, schedule)
    return isRemoved
  }

  async #chosen (name: string, topic: string | undefined, what: 'one' | 'body'): Promise<Read[]> {
    const places = topic === undefined ? await this.#places(name) : await this.#placesIn(name, topic)
    const found: Read[] = []
    for (const place of places) {
      // Stop at three schedules, which are enough to show that the name is ambiguous.
      if (found.push(...(await this.#read(place.topic, what, place.id)).schedules) === 3) break
    }
    return chosen(found, topic)
  }

  async #read (
    topic: string,
    what: 'all' | 'due' | 'one' | 'body',
    which: Argument
  ): Promise<{ nowMs: number, schedules: Read[] }> {
    const response = await this.#topics.run('readSchedules', topic, [what, which])
    const [nowMs, found] = response as [number, Array<[text: Buffer, isRunning: number, body: Buffer]>]
    const schedules = found.map(([text, isRunning, body]) => {
      const record = JSON.parse(String(text)) as ScheduleRecord
      const schedule = scheduleOf({ ...record, ...record.position, id: record.name, topic })
      return { ...schedule, text: String(text), nowMs, isRunning: isRunning === 1, template: { ...record, body } }
    })
    return { nowMs, schedules }
  }

  // ---- the directory: an index from schedule names to topics

  async #register (name: string, topic: string): Promise<{ id: string, isNew: boolean }> {
    const words = [name, aliasOf(name, topic), topic, uuidHex(cryptoRandom)]
    const entry = await this.#topics.runAt('registerSchedule', this.#directory, words) as [Buffer, number] | null
    if (entry === null) throw tooManySchedules()
    return { id: String(entry[0]), isNew: entry[1] === 1 }
  }

  /** Removes a schedule from the name-to-topic index, unless the schedule is still stored in its topic. */
  async #unregister (name: string, { id, topic }: Place): Promise<void> {
    const [stamp] = await this.#entries('stamps', [id])
    if ((await this.#read(topic, 'one', id)).schedules.length > 0) return
    await this.#topics.runAt('unregisterSchedule', this.#directory, [name, id, topic, stamp ?? ''])
  }

  async #places (name: string): Promise<Place[]> {
    const pairs = await this.#topics.runAt('namedSchedules', this.#directory, [name, schedulesMax]) as Buffer[][]
    return pairs.map(([id, topic]) => ({ id: String(id), topic: String(topic) }))
  }

  async #placesIn (name: string, topic: string): Promise<Place[]> {
    const ids = [name, aliasOf(name, topic)]
    const homes = await this.#entries('topics', ids)
    return ids.filter((_, index) => homes[index] === topic).map(id => ({ id, topic }))
  }

  async #entries (hash: 'topics' | 'stamps', ids: readonly string[]): Promise<Array<string | null>> {
    if (ids.length === 0) return []
    return await this.#topics.request('read', this.#directory + hash, (client, key) => client.hmget(key, ...ids))
  }
}

/** Builds the script arguments to store `after` if Redis still has `before`. `more` has extra fields to store. */
function wordsOf (before: Read | undefined, after: Schedule, more?: object): Argument[] {
  const { id, topic, rule, lastRun, droppedTicks, ...position } = rowOf(after)
  const record = { name: id, rule, position, lastRun, lastTopic: topic, droppedTicks, ...more }
  return [id, before?.text ?? '', JSON.stringify(record), position.dueMs, position.sinceMs]
}

const contended = (name: string): RingMQError =>
  new RingMQError('UNAVAILABLE', `other programs keep changing the schedule ${name}`, { canRetry: true })
