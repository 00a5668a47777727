/**
 * Random flows against a plain model, with failovers and restarts between the steps, and with bursts of other jobs
 * that make the leader relocate and renumber the slots of flows.
 */
import t from 'tap'
import { Flows } from '../../../../src/actors/partition/jobs/flows/flows.ts'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { type RandomSource, seededRandom } from '../../../../src/base/prng.ts'
import { EntryWriter } from '../../../../src/storage/pending/entries.ts'
import { PendingSlots, shrinkLimits } from '../../../../src/storage/pending/slots.ts'
import { testSeeds } from '../../../support/seeds.ts'
import { override } from '../../../support/override.ts'
import { type Jobs, setUp } from './kit.ts'
import { childrenOf, countsOf, flowRequest, hourMs, statuses, take, type Tree } from './results-kit.ts'

const stepCount = 120

interface Job {
  readonly id: number
  readonly name: string
  readonly isKept: boolean
  readonly spreads: boolean
  readonly children: Job[]
  parent?: Job
  state: 'waiting' | 'reserved' | 'buried' | 'completed' | 'failed' | 'cancelled'
  token: number
  error?: string | undefined
}

const isDone = ({ state }: Job): boolean => state === 'completed' || state === 'failed' || state === 'cancelled'
const isDoomed = (job: Job): boolean =>
  job.parent?.state === 'cancelled' || (job.spreads && job.children.some(({ state }) => state === 'cancelled'))
const isFailing = (job: Job): boolean =>
  job.spreads && !isDone(job) && (job.state === 'buried' || job.children.some(isFailing))
const exists = (job: Job): boolean => job.isKept || ![job, job.parent ?? job, ...job.children].every(isDone)

function stateOf (job: Job): string {
  if (!exists(job)) return 'unknown'
  if (job.state !== 'waiting') return job.state
  return job.children.some(isFailing) ? 'failed' : job.children.every(isDone) ? 'ready' : 'blocked'
}

/** All jobs of a flow fail with the same error, so it does not matter which buried descendant is reported. */
function expected (job: Job): string {
  const state = stateOf(job)
  if (state === 'completed') return `completed ${job.name}!`
  if (state === 'unknown') return state
  return state === 'failed' || job.error !== undefined ? `${state} (oops)` : state
}

class Run {
  readonly all: Job[] = []
  readonly #jobs: Jobs
  readonly #random: RandomSource
  #names = 0

  constructor (jobs: Jobs, seed: number) {
    this.#jobs = jobs
    this.#random = seededRandom(seed)
  }

  below (count: number): number {
    return Math.floor(this.#random.next() * count)
  }

  async put (): Promise<void> {
    const grow = (depth: number): Tree => ({
      name: `job${this.#names++}`,
      ...this.below(3) === 0 && { keepMs: 100 * hourMs },
      ttrMs: 100 * hourMs,
      children: Array.from({ length: depth === 0 ? 1 + this.below(3) : this.below(4 - depth) }, () => grow(depth + 1))
    })
    const spreads = this.below(2) === 0
    const request = flowRequest([grow(0)], spreads ? 'fail' : 'run')
    const { ids } = await this.#jobs.call(request)
    const added = request.jobs.map(({ tube: name, keepMs }, index): Job => {
      return { id: ids[index], name, isKept: keepMs !== undefined, spreads, children: [], state: 'waiting', token: 0 }
    })
    for (const [index, { parent }] of request.jobs.entries()) {
      if (parent !== undefined) (added[index]!.parent = added[parent]!).children.push(added[index]!)
    }
    this.all.push(...added)
  }

  /** Takes the job one step further, or tries a step that the leader must refuse. */
  async advance (job: Job): Promise<void> {
    const jobs = this.#jobs
    const choice = this.below(12)
    const finish = async (to: string, more: object = {}): Promise<void> => {
      if (!await jobs.finish(job.id, job.state === 'reserved' ? job.token : 0, to, more)) throw new Error(`not ${to}`)
    }
    if (job.state === 'reserved' && choice < 8) {
      await finish('deleted', { result: Buffer.from(`${job.name}!`) })
      job.state = 'completed'
    } else if (job.state === 'reserved') {
      await finish(choice < 10 ? 'buried' : 'ready', { error: job.error = 'oops' })
      const failsForGood = !job.spreads && job.parent !== undefined && !isDoomed(job)
      job.state = choice >= 10 ? 'waiting' : failsForGood ? 'failed' : 'buried'
    } else if (choice === 0) {
      await finish('deleted')
      job.state = 'cancelled'
    } else if (job.state === 'buried') {
      await finish('ready')
      job.state = 'waiting'
    } else {
      const taken = await take(jobs, job.name)
      if ((taken !== undefined) !== (stateOf(job) === 'ready')) throw new Error(`a claim of a ${stateOf(job)} job`)
      if (taken !== undefined) Object.assign(job, { state: 'reserved', token: taken.token })
    }
    const nextDoomed = (): Job | undefined =>
      this.all.find(other => !isDone(other) && other.state !== 'reserved' && isDoomed(other))
    for (let doomed = nextDoomed(); doomed !== undefined; doomed = nextDoomed()) doomed.state = 'cancelled'
  }

  /** Puts a flow behind many other jobs, and deletes those. Its slots then have high numbers, in nearly dead files. */
  async burst (): Promise<void> {
    const jobs = this.#jobs
    const filler = { tube: 'filler', priority: 0, delayMs: 0, ttrMs: 1, ownId: '', body: Buffer.alloc(100) }
    const { ids } = await jobs.call({ kind: 'put-jobs', jobs: new Array(1100).fill(filler) })
    await this.put()
    for (let i = 0; i < 8; i++) await this.step(this.all.slice(-5))
    for (const id of ids) jobs.send({ kind: 'finish-job', id, token: 0, to: 'deleted', delayMs: 0, priority: -1 })
    await jobs.cluster.run(65_000)
    jobs.leader.replies = []
  }

  async step (among: readonly Job[]): Promise<void> {
    const open = among.filter(job => !isDone(job))
    const reserved = open.filter(({ state }) => state === 'reserved')
    const from = reserved.length > 0 && this.below(2) === 0 ? reserved : open
    if (from.length > 0) await this.advance(from[this.below(from.length)]!)
    await this.#jobs.cluster.run(50)
  }
}

override(t, shrinkLimits, { keptSizeMax: 64 })
override(t, replayLimits, { unsavedBytesMax: 0 })

const seen = { move: 0, relocated: 0, beginLoad: 0 }
for (
  const [prototype, name] of [
    [Flows.prototype, 'move'],
    [EntryWriter.prototype, 'relocated'],
    [PendingSlots.prototype, 'beginLoad']
  ] as const
) {
  const methods = prototype as any
  const original = methods[name]
  methods[name] = function (...values: unknown[]): unknown {
    seen[name]++
    return original.apply(this, values)
  }
  t.teardown(() => {
    methods[name] = original
  })
}

for (const seed of testSeeds(4)) {
  t.test(`seed ${seed}`, async t => {
    const jobs = await setUp({ seed, config: { segmentBytesMax: 20_000, retentionBytes: 0 } })
    const run = new Run(jobs, seed)
    for (let step = 0; step < stepCount && t.passing(); step++) {
      if (step % 40 === 20) await run.burst()
      else if (run.all.every(isDone) || run.below(15) === 0) await run.put()
      else await run.step(run.all)
      // The first seed changes the leader after every step.
      const event = seed % 4 === 1 ? 0 : run.below(25)
      if (event === 0) await jobs.failOver()
      else if (event === 1) await jobs.restart()
      const found = await statuses(jobs, ...run.all.map(({ id }) => id))
      if (found.join() !== run.all.map(expected).join()) t.same(found, run.all.map(expected), `step ${step}`)
      const parent = run.all[run.below(run.all.length)]!
      const children = (await childrenOf(jobs, parent.id)).filter(words => words !== 'unknown')
      const wanted = exists(parent) ? parent.children.filter(exists).map(expected) : []
      if (children.join() !== wanted.join()) t.same(children, wanted, `children in step ${step}`)
    }
    await jobs.cluster.run(300)
    const count = (state: string): number => run.all.filter(job => !isDone(job) && stateOf(job) === state).length
    const states = ['ready', 'blocked', 'failed', 'buried', 'reserved']
    t.match(countsOf(jobs), {
      ...Object.fromEntries(states.map(state => [state, count(state)])),
      done: run.all.filter(job => isDone(job) && exists(job)).length
    })
    await jobs.done()
  })
}

t.test('the runs have renumbered, relocated and loaded slots', async t => {
  for (const [name, count] of Object.entries(seen)) t.ok(count > 10, `${name}: ${count}`)
})
