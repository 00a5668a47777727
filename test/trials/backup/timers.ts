/** The workloads that wait for a time: delayed messages and schedules. */
import assert from 'node:assert/strict'
import { RingMQError } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { assertPrefix, readAll, stepsIn, type Workload } from './load.ts'
import type { Site } from './site.ts'

const ascending = (steps: readonly number[]): number[] => steps.toSorted((a, b) => a - b)

const waitingIn = async ({ client }: Site, topic: string) =>
  await Array.fromAsync(client.delayedProducer().list({ topic }))

/** Messages with a short delay. Each must arrive once, whether it became due before the backup or after it. */
export function reminders (): Workload {
  const name = 'reminders'
  return {
    name,
    pauseMs: 200,
    async prepare (source) {
      await source.createTopic(name)
    },
    async step ({ client }, step) {
      await client.producer().send({ topic: name, value: String(step), delay: '1s' })
    },
    async check (restored, history) {
      await until(async () => (await waitingIn(restored, name)).length === 0, 'the due messages are delivered')
      const steps = stepsIn(await readAll(restored.client, name))
      assertPrefix(ascending(steps), history)
      return { 'delivered messages': steps.length }
    }
  }
}

/** Messages that wait for a month. The topic's records are deleted often, so their bodies lie below the log start. */
export function renewals (): Workload {
  const name = 'renewals'
  const logStarts: number[] = []
  return {
    name,
    pauseMs: 1000,
    async prepare (source) {
      await source.createTopic(name, 1, { 'segment.ms': '5000' })
    },
    async step ({ client }, step) {
      const value = String(step)
      await client.producer().send({ topic: name, value, delayName: value, delay: '30d' }).catch(error => {
        if (!(error instanceof RingMQError && error.code === 'DUPLICATE_RESOURCE')) throw error
      })
      const { offset } = await client.producer().send({ topic: name, value: 'deleted soon' })
      logStarts[step] = (await client.admin().deleteRecords(name, { 0: offset }))[0]!
    },
    async check (restored, history) {
      const { client } = restored
      const steps = ascending((await waitingIn(restored, name)).map(({ ownId }) => Number(ownId)))
      assertPrefix(steps, history)
      const { start, end } = (await client.admin().getTopicInfo(name)).partitions[0]!
      assert.ok(start >= logStarts[history.acknowledged - 1]!, `deleted records have returned from offset ${start}`)
      const due = [...new Set([0, steps.length >> 1, steps.length - 1])]
      for (const step of due) {
        await client.delayedProducer().rescheduleNamed({ topic: name, delayName: String(step) }, new Date())
      }
      const left = steps.length - due.length
      await until(async () => (await waitingIn(restored, name)).length === left, 'rescheduled messages are delivered')
      assert.deepEqual(ascending(stepsIn(await readAll(client, name, 0, end))), due)
      return { 'waiting messages': steps.length }
    }
  }
}

/** A schedule of messages and one of jobs, which run every second. Each step finishes one of the jobs. */
export function schedules (): Workload {
  const name = 'ticks'
  const finishedMs: number[] = []
  const finishOne = async ({ client }: Site): Promise<number> => {
    const job = await client.jobs().reserve(name, { timeout: '2m' })
    assert.ok(job?.schedule !== undefined, 'the schedule puts no job')
    await client.jobs().delete(job.id)
    return job.schedule.tickMs
  }
  return {
    name,
    pauseMs: 0,
    async prepare (source) {
      await source.createTopic(name)
      await source.client.delayedProducer().setSchedule(name, { topic: name, value: '' }, { every: '1s' })
      await source.client.jobs().setSchedule(name, { topic: name, body: '', ttr: '3s' }, { every: '1s' })
    },
    async step (source, step) {
      finishedMs[step] = await finishOne(source)
    },
    async check (restored, { acknowledged }) {
      // The source has stopped, so only the restored cluster can have made a later run.
      const sinceMs = Date.now() - 1000
      let previousMs = finishedMs[acknowledged - 1]!
      while (previousMs < sinceMs) {
        const tickMs = await finishOne(restored)
        assert.ok(tickMs > previousMs, `the job of ${tickMs} runs after that of ${previousMs}`)
        previousMs = tickMs
      }
      let ticksMs: number[] = []
      await until(async () => {
        ticksMs = (await readAll(restored.client, name)).map(({ headers }) => Number(String(headers['ringmq-tick'])))
        return ticksMs.at(-1)! >= sinceMs
      }, 'the schedule sends a message')
      assert.deepEqual(ticksMs, ascending([...new Set(ticksMs)]), 'a scheduled message is repeated or out of order')
      return { schedules: 2 }
    }
  }
}
