/**
 * Makes every kind of call on a storage while a test disturbs its servers. Each client has its own queue and tube, and
 * knows what every call must return. Beside them, producers and workers share tubes, and a ledger counts the runs.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { JobQueue, type JobStorage } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

export const ownTubes = ['own-0', 'own-1', 'own-2']
export const sharedTubes = ['shared-0', 'shared-1', 'shared-2']
/** No reservation expires, so a job that runs twice has been stored or handed out twice. */
const ttr = '1h'
const burstPuts = 5

export class Load {
  readonly #queues: readonly JobQueue[]
  readonly #loops: Array<Promise<void>> = []
  /** How many rounds each loop has finished. */
  readonly #rounds: number[] = []
  readonly #problems: string[] = []
  /** The runs of each job, by its body, and the ids of those whose put has succeeded. */
  readonly #runs = new Map<string, number>()
  readonly #ids = new Map<string, number>()
  #calls = 0
  #slowestMs = 0
  #bodies = 0
  #isOver = false

  private constructor (queues: readonly JobQueue[]) {
    this.#queues = queues.map(queue => this.#timed(queue))
    for (const [index, tube] of ownTubes.entries()) this.#loop(() => everyCall(this.#queues[index]!, tube))
    const sharing = this.#queues.slice(ownTubes.length)
    for (const [index, tube] of sharedTubes.entries()) this.#loop(() => this.#produce(sharing[index % 2]!, tube))
    for (const queue of sharing) this.#loop(() => this.#work(queue))
  }

  static async start (t: Test, storage: () => JobStorage): Promise<Load> {
    const queues: JobQueue[] = []
    while (queues.length < ownTubes.length + 2) queues.push(await new JobQueue({ storage: storage() }).start())
    const load = new Load(queues)
    t.teardown(async () => {
      load.#isOver = true
      await Promise.all(queues.map(queue => queue.close({ timeout: 0 })))
    })
    await load.advance()
    return load
  }

  /** Waits until every loop has finished another round. */
  async advance (): Promise<void> {
    const before = [...this.#rounds]
    await until(() => this.#rounds.every((rounds, index) => rounds > before[index]!), 'the load goes on')
  }

  async check (t: Test): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#loops)
    while (await this.#work(this.#queues[0]!) > 0);
    const lost = [...this.#ids.keys()].filter(body => !this.#runs.has(body))
    const doubled = [...this.#runs].filter(([, runs]) => runs > 1)
    console.log(
      `${t.name}: ${this.#calls} calls, ${this.#problems.length} failed or wrong, the slowest took ` +
        `${Math.round(this.#slowestMs)} ms; ${this.#ids.size} jobs, ${lost.length} lost, ${doubled.length} doubled`
    )
    t.same({ problems: this.#problems.slice(0, 9), lost, doubled }, { problems: [], lost: [], doubled: [] })
    t.equal(new Set(this.#ids.values()).size, this.#ids.size, 'no id is given twice')
    t.same([...(await this.#queues[0]!.allStats()).keys()], [], 'no job is left')
  }

  async #produce (queue: JobQueue, tube: string): Promise<void> {
    const bodies = Array.from({ length: 1 + this.#bodies % burstPuts }, () => String(this.#bodies++))
    const ids = await Promise.all(bodies.map(async body => {
      const id = await queue.put(tube, body, { ttr })
      this.#ids.set(body, id)
      return id
    }))
    assert.deepEqual(ids, ids.toSorted((a, b) => a - b), 'puts keep their order')
  }

  async #work (queue: JobQueue): Promise<number> {
    const jobs = await queue.reserveBatch(sharedTubes, 50, { timeout: 0 })
    for (const { body } of jobs) this.#runs.set(String(body), 1 + (this.#runs.get(String(body)) ?? 0))
    await Promise.all(jobs.map(job => queue.delete(job)))
    return jobs.length
  }

  #loop (round: () => Promise<unknown>): void {
    const index = this.#rounds.push(0) - 1
    const loop = async (): Promise<void> => {
      for (; !this.#isOver; this.#rounds[index]!++) {
        await round().catch((error: Error) => this.#problems.push(String(error.stack).replace(/\s+/g, ' ')))
        await sleep(20)
      }
    }
    this.#loops.push(loop())
  }

  #timed (queue: JobQueue): JobQueue {
    return new Proxy(queue, {
      get: (_, name) => async (...args: unknown[]) => {
        const startMs = performance.now()
        this.#calls++
        try {
          return await Reflect.apply(Reflect.get(queue, name), queue, args)
        } finally {
          this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startMs)
        }
      }
    })
  }
}

/** Begins and ends with an empty tube. */
export async function everyCall (queue: JobQueue, tube: string): Promise<void> {
  const take = async (...ids: number[]) => {
    const jobs = await queue.reserveBatch(tube, 9, { timeout: 0 })
    assert.deepEqual(jobs.map(({ id }) => id), ids)
    return jobs
  }
  const key = crypto.randomUUID()
  const { id, isNew } = await queue.add(tube, 'kept', { ttr, keep: '1h', idempotencyKey: key })
  assert.deepEqual([isNew, await queue.findId(tube, key)], [true, id])
  await queue.release((await take(id))[0]!)
  await queue.bury((await take(id))[0]!, { error: 'failed' })
  assert.equal((await queue.peek(id))?.attempts, 2)
  await queue.kick(id)
  const [job] = await take(id)
  await queue.touch(job!)
  await queue.complete(job!, 'result')
  assert.equal((await queue.waitFor(id)).state, 'done')

  await queue.pause(tube)
  const ids = await queue.putBatch(['a', 'b'].map(body => ({ topic: tube, body, ttr })))
  await queue.put(tube, 'old', { ttr, debounceId: key })
  const newer = await queue.put(tube, 'new', { ttr, debounceId: key })
  assert.deepEqual([await queue.isPaused(tube), (await queue.stats(tube)).ready], [true, 3])
  assert.equal((await queue.search(tube, 'new')).length, 1)
  await queue.resume(tube)
  assert.equal(await queue.cancel(newer), true)
  assert.deepEqual(await queue.deleteBatch(await take(...ids)), [])

  const root = await queue.putFlow({ topic: tube, body: '', ttr, children: [{ topic: tube, body: '', ttr }] })
  await queue.complete((await take((await queue.children(root))[0]!.id))[0]!, 'child')
  await queue.delete((await take(root))[0]!)

  await queue.setSchedule(key, { topic: tube, body: '', ttr }, { every: '300d' })
  await queue.pauseSchedule(key)
  await queue.resumeSchedule(key)
  await queue.delete((await take(await queue.triggerSchedule(key)))[0]!)
  assert.ok((await queue.listSchedules()).some(({ name }) => name === key))
  assert.equal(await queue.deleteSchedule(key), true)

  await queue.put(tube, '', { delay: '1h' })
  assert.equal(await queue.empty(tube), 1)
}
