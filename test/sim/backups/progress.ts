/**
 * Two clients that write their output first, and record their progress once the output is acknowledged.
 *
 * ProgressBehindData: a restored cluster has the output of every committed offset and of every deleted job.
 */
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { jobFinish, jobPut, jobReserve, jobTubes } from '../../../src/protocol/apis/jobs.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { PlainSlots } from '../pending-view.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import type { Connect, Pipeline, RestoredCluster } from './pipeline.ts'

/** Commits an offset after each message. */
export class Relay implements Pipeline {
  #firstCommitMs = Infinity

  async work (connect: Connect, pauseMs: number): Promise<never> {
    const caller = connect('relay')
    for (let number = 0;; number++) {
      const text = `relay ${number}`
      const partitions = [{ index: 0, committedOffset: await caller.write(0, text) + 1, committedMetadata: text }]
      await caller.insist('group', offsetCommit, 9, {
        groupId: 'relay',
        memberId: '',
        topics: [{ name: outputTopic, partitions }]
      })
      this.#firstCommitMs = Math.min(this.#firstCommitMs, caller.nowMs)
      await caller.pause(pauseMs)
    }
  }

  async check ({ connect, cutMs, violate, count }: RestoredCluster): Promise<void> {
    const caller = connect('relay')
    const progress = await caller.readProgress()
    if (progress === undefined) {
      if (this.#firstCommitMs < cutMs) violate('BackupIsPrefix', 'the relay has lost its committed offset')
    } else if ((await caller.readAll(0)).includes(progress)) count('offsets-checked')
    else violate('ProgressBehindData', `the offset of ${progress} is restored without its message`)
  }
}

/** No worker of the original cluster takes parked jobs, so the queue has to relocate them again and again. */
const tubes = ['busy', 'parked'] as const
const parkedEvery = 8
const bodyBytes = 200

/** Puts jobs, and deletes each one after it has written a message for it. */
export class Worker implements Pipeline {
  /** The bodies of the acknowledged jobs, by id. */
  readonly #bodies = new Map<number, string>()
  /** The tokens of other workers are far lower. */
  #token = 1e9

  async work (connect: Connect, pauseMs: number): Promise<never> {
    const [queue, output] = [connect('queue', jobsTopic.name), connect('worker')]
    for (let number = 0;; number++) {
      const body = String(number).padEnd(bodyBytes, 'x')
      this.#bodies.set(await put(queue, number % parkedEvery === 0 ? 'parked' : 'busy', body), body)
      await queue.pause(pauseMs)
      await this.#take(queue, ['busy'], id => output.write(1, `job ${id}`))
    }
  }

  async check ({ connect, jobs, violate, count }: RestoredCluster): Promise<void> {
    const queue = connect('queue', jobsTopic.name)
    const newId = await put(queue, 'busy', 'new')
    // A backup from before the first job has no queue whose ids a restore could advance.
    if (jobs !== undefined && this.#bodies.has(newId)) {
      violate('OneOfEachId', `both clusters have given out job id ${newId}`)
    }
    const waiting = await this.#drain(queue)
    const output = new Set(await connect('worker').readAll(1))
    const stored = new Set<number>()
    const atCut = new PlainSlots(({ id }) => stored.add(id))
    if (jobs !== undefined) atCut.follow(jobs, jobs.restoredEnd)
    for (const id of stored.intersection(this.#bodies)) {
      const isWaiting = atCut.slots.has(id)
      count(isWaiting ? 'waiting-jobs-checked' : 'finished-jobs-checked')
      if (isWaiting && waiting.get(id) !== this.#bodies.get(id)) violate('BodyThere', `job ${id} is lost or changed`)
      if (!isWaiting && !output.has(`job ${id}`)) violate('ProgressBehindData', `job ${id} is deleted without output`)
    }
  }

  /** Deletes all jobs, and returns their bodies by id. */
  async #drain (queue: Caller): Promise<Map<number, string>> {
    const bodies = new Map<number, string>()
    for (;;) {
      await this.#take(queue, tubes, (id, body) => bodies.set(id, body))
      const own = (await queue.insist(0, jobTubes, 0, {})).tubes.filter(({ name }) => tubes.some(tube => tube === name))
      if (own.every(({ ready, reserved }) => ready + reserved === 0)) return bodies
      await queue.pause(200)
    }
  }

  async #take (queue: Caller, tubes: readonly string[], handle: (id: number, body: string) => unknown): Promise<void> {
    const token = ++this.#token
    const { jobs } = await queue.insist(0, jobReserve, 0, { tubes, token, limit: 100 })
    for (const [id, body] of jobs.map(({ id, body }) => [id, Buffer.from(body).toString()] as const)) {
      await handle(id, body)
    }
    if (jobs.length === 0) return
    await queue.attempt(0, jobFinish, 0, { jobs: jobs.map(({ id }) => ({ id, token, to: 'deleted' as const })) })
  }
}

async function put (queue: Caller, tube: string, body: string): Promise<number> {
  const jobs = [{ tube, priority: 0, ttrMs: 1000, body: Buffer.from(body) }]
  return (await queue.insist(0, jobPut, 0, { jobs })).ids[0]!
}
