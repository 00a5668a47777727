/**
 * Sets and ticks the schedules of a Redis storage.
 *
 * A name is unique across topics, but in a cluster no script can touch two of them. A *directory* therefore says which
 * topic each name belongs to, and only the record in that topic counts. A record that a crash or a race has left in
 * another topic is not listed, and is stopped when it comes due.
 *
 * A schedule changes its topic in four steps, and keeps ticking if the call fails after any of them:
 *
 * 1. A standby copy of the record is written to the new topic. It does not tick for a minute.
 * 2. The directory changes.
 * 3. The record in the former topic is removed. It may have ticked since the first step.
 * 4. Its final position replaces the standby copy.
 */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { Timetable } from '../../base/timing/timetable.ts'
import { ruleOf, timingOfRule } from '../../base/timing/timing.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { type Argument, type RedisTopics, textOf } from './topics.ts'
import type { NewSchedule, SeenSchedule } from '../storage-features.ts'
import type { JobState } from '../storage.ts'
import { fullRetryMs, isRunning, planStep, type Progression, tooManySchedules } from '../ticking.ts'

/** The stored form of a schedule, as JSON. */
interface ScheduleRecord extends Progression {
  readonly name: string
  readonly rule: string
  readonly priority: number
  readonly ttrMs: number
  readonly keepMs?: number | undefined
  /** The topic of the last run, which the schedule may have left since. */
  readonly lastTopic: string
  /** New each time that the schedule is set, so that no compare-and-set takes a new record for an old one. */
  readonly revision: string
}

interface Read {
  readonly nowMs: number
  readonly schedules: ReadonlyArray<{ readonly text: string, readonly record: ScheduleRecord }>
}

/** A compare-and-set fails only if another call has succeeded, so this many programs can set a schedule at once. */
const triesMax = 1000
const standbyMs = 60_000

export class RedisSchedules {
  readonly #topics: RedisTopics
  /** The base of the directory's keys. */
  readonly #directory: string

  constructor (topics: RedisTopics) {
    this.#topics = topics
    this.#directory = `${topics.prefix}:{schedules}:`
  }

  async set (schedule: NewSchedule): Promise<void> {
    const { name, job: { topic } } = schedule
    const [home] = await this.#homesOf([name])
    if (home === topic) return await this.#write(schedule, found => found)
    if (typeof home === 'string') {
      const { schedules: [current] } = await this.#read(home, 'one', name)
      await this.#write(schedule, found => laterOf(current?.record, found), standbyMs)
    }
    const registered = await this.#topics.runAt('registerSchedule', this.#directory, [name, topic])
    if (registered === 0) throw tooManySchedules()
    const former = String(registered)
    const moved = former === '' || former === topic ? undefined : await this.#take(former, name)
    await this.#write(schedule, found => former === '' ? undefined : laterOf(moved, found))
  }

  async delete (name: string): Promise<boolean> {
    const former = String(await this.#topics.runAt('unregisterSchedule', this.#directory, [name]))
    if (former !== '') await this.#take(former, name)
    return former !== ''
  }

  async list (): Promise<SeenSchedule[]> {
    const topics = new Set(await this.#topics.request(async client => await client.hvals(`${this.#directory}topics`)))
    const lists = await Promise.all([...topics].map(async topic => {
      const { schedules } = await this.#read(topic, 'all')
      const homes = await this.#homesOf(schedules.map(({ record }) => record.name))
      return schedules.filter((_, index) => homes[index] === topic).map(({ record }) => ({
        name: record.name,
        topic,
        timing: timingOfRule(record.rule),
        nextTickMs: record.position.dueMs,
        droppedTicks: record.droppedTicks
      }))
    }))
    return lists.flat()
  }

  /** Takes a step of the topic's schedules that are due. @returns the pause before the next sweep */
  async tick (topic: string): Promise<number> {
    const { nowMs, schedules } = await this.#read(topic, 'due')
    const homes = await this.#homesOf(schedules.map(({ record }) => record.name))
    try {
      await Promise.all(schedules.map(async ({ text, record }, index) => {
        // The record stays, because the call that moves the schedule may not have read its position yet.
        if (homes[index] !== topic) await this.#topics.run('endSchedule', topic, [record.name, text, 'stop'])
        else await this.#step(topic, text, record, nowMs)
      }))
      return 0
    } catch (error) {
      if ((error as RingMQError).code !== 'QUEUE_FULL') throw error
      return fullRetryMs
    }
  }

  /**
   * Writes the record in the schedule's topic.
   *
   * @param previousOf  returns the record that the new one continues, given the one in that topic
   * @param pauseMs     how long the record must not tick
   */
  async #write (
    { name, job: { topic, body, priority, ttrMs, keepMs }, timing }: NewSchedule,
    previousOf: (found: ScheduleRecord | undefined) => ScheduleRecord | undefined,
    pauseMs = 0
  ): Promise<void> {
    for (let left = triesMax; left > 0; left--) {
      const { nowMs, schedules: [found] } = await this.#read(topic, 'one', name)
      const previous = previousOf(found?.record)
      const before = previous && { ...previous, timing: timingOfRule(previous.rule) }
      const position = new Timetable(timing).start(nowMs, before)
      const { lastRun = 0, lastTopic = topic, droppedTicks = 0 } = previous ?? {}
      const [rule, revision] = [ruleOf(timing), uuidHex(cryptoRandom)]
      const record = { name, rule, priority, ttrMs, keepMs, position, lastRun, lastTopic, droppedTicks, revision }
      const words = [name, found?.text ?? '', ...wordsOf(record, nowMs + pauseMs), body]
      if (await this.#topics.run(found === undefined ? 'addSchedule' : 'replaceSchedule', topic, words) === 1) return
    }
    throw contended(name)
  }

  async #step (topic: string, text: string, record: ScheduleRecord, nowMs: number): Promise<void> {
    const { name, rule, priority, ttrMs, keepMs, lastRun, lastTopic } = record
    const lastState = await this.#topics.run('stateOf', lastTopic, [textOf(lastRun)]) as Buffer | null
    const state = lastState?.toString() as JobState | undefined
    const isLastRunning = isRunning({ topic: lastTopic, state }, topic)
    const { uniqueId, after } = planStep(name, timingOfRule(rule), record, nowMs, isLastRunning)
    const words = [name, text, ...wordsOf({ ...record, ...after(undefined) })]
    if (uniqueId === undefined) {
      await this.#topics.run('stepSchedule', topic, words)
      return
    }
    const [id] = await this.#topics.registry.newIds(1, [topic]) as [number]
    words.push(
      JSON.stringify({ ...record, ...after(id), lastTopic: topic }),
      textOf(id),
      uniqueId,
      priority,
      ttrMs,
      keepMs ?? ''
    )
    await Promise.all([this.#topics.run('stepSchedule', topic, words), this.#topics.registry.remember([topic])])
  }

  /**
   * Removes and returns the record in a topic that the schedule has left. It reads the record before the directory: if
   * another program sets the schedule in this topic again, either the directory or the revision shows that.
   */
  async #take (topic: string, name: string): Promise<ScheduleRecord | undefined> {
    for (let left = triesMax; left > 0; left--) {
      const { schedules: [found] } = await this.#read(topic, 'one', name)
      if (found === undefined || (await this.#homesOf([name]))[0] === topic) return found?.record
      if (await this.#topics.run('endSchedule', topic, [name, found.text, 'remove']) === 1) return found.record
    }
    throw contended(name)
  }

  async #read (topic: string, ...which: readonly ['due' | 'all'] | readonly ['one', string]): Promise<Read> {
    const [nowMs, records] = await this.#topics.run('readSchedules', topic, which) as [number, Buffer[]]
    return { nowMs, schedules: records.map(String).map(text => ({ text, record: JSON.parse(text) as ScheduleRecord })) }
  }

  /** Returns the topics that the directory has for these names. */
  async #homesOf (names: readonly string[]): Promise<Array<string | null>> {
    if (names.length === 0) return []
    return await this.#topics.request(async client => await client.hmget(`${this.#directory}topics`, ...names))
  }
}

const laterOf = (a: ScheduleRecord | undefined, b: ScheduleRecord | undefined): ScheduleRecord | undefined =>
  (b?.position.sinceMs ?? -Infinity) > (a?.position.sinceMs ?? -Infinity) ? b : a

const wordsOf = (record: ScheduleRecord, earliestMs = -Infinity): Argument[] => [
  JSON.stringify(record),
  Math.max(record.position.dueMs, earliestMs),
  record.position.sinceMs
]

const contended = (name: string): RingMQError =>
  new RingMQError('UNAVAILABLE', `other programs keep changing the schedule ${name}`, { canRetry: true })
