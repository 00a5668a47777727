/**
 * Random requests of every kind, many at a time, while commits are slow, reads fail and the leader changes. The kit
 * checks the queue's invariants after each message, and this file checks what clients can see.
 */
import t from 'tap'
import { jobLimitsOf } from '../../../../src/actors/partition/jobs/job-limits.ts'
import { type RandomSource, seededRandom } from '../../../../src/base/prng.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { recordStates } from '../../../../src/protocol/domain/record-states.ts'
import { testSeeds } from '../../../support/seeds.ts'
import { finishRequest, jobOf, type Jobs, limitsRequest, searchRequest, setUp } from './kit.ts'
import { countsOf, waitRequest } from './results-kit.ts'

const stepCount = 240
const tubes = ['a', 'b', 'c']
/** No request takes longer, not even one that waits through a change of the leader. */
const responseMsMax = 10_000

class Clients {
  readonly problems: string[] = []
  /** The bodies of the jobs that were acknowledged, by id. */
  readonly bodies = new Map<number, string>()
  readonly completed = new Set<number>()
  readonly #jobs: Jobs
  readonly #random: RandomSource
  readonly #held: Array<{ readonly id: number, readonly token: number }> = []
  readonly #repeatable: object[] = []
  #open: Array<{ request: any, sentAt: number, response: () => any }> = []
  #number = 0

  constructor (jobs: Jobs, seed: number) {
    this.#jobs = jobs
    this.#random = seededRandom(seed)
  }

  get isIdle (): boolean {
    return this.#open.length === 0
  }

  of<T> (...choices: T[]): T {
    return choices[Math.floor(this.#random.next() * choices.length)]!
  }

  send (request: object): void {
    this.#open.push({ request, sentAt: this.#jobs.cluster.scheduler.now, response: this.#jobs.send(request) })
  }

  sendRandom (): void {
    const [tube, token] = [this.of(...tubes), ++this.#number]
    const id = this.of(...[1, ...this.bodies.keys()].slice(-12))
    const held = this.of({ id, token: 0 }, ...this.#held.slice(-6))
    const retry = this.of(undefined, { sender: this.of('x', 'y'), sequence: token, ageMs: 0, timeoutMs: 1000 })
    const put = (): object => ({ kind: 'put-jobs', jobs: this.#newJobs(), retry })
    const claim = (): object => {
      const waitMs = this.of(0, 100, 2000)
      const request = this.#jobs.claimRequest({ tubes: this.of([tube], tubes), limit: this.of(1, 3), waitMs, token })
      const next = { afterId: held.id, mustFollow: token % 4 === 0, claims: 1 }
      return waitMs === 0 && token % 2 === 0 ? { ...request, next } : request
    }
    const finish = (): object => {
      const [to, delayMs] = [this.of('deleted', 'deleted', 'ready', 'buried'), this.of(0, 0, 150)]
      const more = this.of<object>({}, { error: 'oops' }, { result: Buffer.from('r') }, { priority: 2000 })
      return finishRequest(held, to, { delayMs, retry, ...more })
    }
    const keyed = { keyRate: this.of(1, 2, 600), keyPerMs: 600_000, keyBurst: this.of(1, 5) }
    const plain = this.of({}, { concurrency: 2 }, { keyConcurrency: 1 }, { rate: 1, perMs: 1100 }, { attemptsMax: 1 })
    const limits = this.of<object>(plain, plain, keyed, { ...plain, keyRate: 0 })
    const other = (): object =>
      this.of<object>(
        { kind: 'claim-job', id, token },
        { kind: 'cancel-job', id, retry },
        finishRequest({ id }, 'deleted', { from: 'done', retry }),
        searchRequest({ states: [this.of(...recordStates)], key: this.of('', 'k') }, tube),
        { kind: 'extend-job', ...held, progress: Buffer.from('p') },
        { kind: 'abandon-jobs', tokens: [held.token || 1, token - 1 || 1], postpone: this.of(true, false) },
        { kind: 'kick-jobs', tube, limit: 2 },
        { kind: 'pause-tube', tube, pauseMs: this.of(0, 5, 200), retry },
        { ...limitsRequest(limits, tube), retry },
        { kind: 'find-job', id: this.of(0, id), tube, state: this.of('ready', 'buried'), limit: 2, withBody: true },
        waitRequest(this.of(1, 2), [id, held.id], { isNew: this.of(true, false), waitMs: 300 }),
        this.of({ kind: 'find-statuses', ids: [id] }, ...this.#repeatable.slice(-4))
      )
    const request: any = this.of(put, put, claim, claim, finish, finish, other, other, other)()
    if (request.kind === 'claim-jobs' || request.retry !== undefined) this.#repeatable.push(request)
    this.send(request)
  }

  async run (ms: number): Promise<void> {
    const { cluster } = this.#jobs
    await cluster.run(ms)
    this.#jobs.leader = cluster.leader ?? this.#jobs.leader
    this.#open = this.#open.filter(({ request, sentAt, response }) => {
      const reply = response()
      if (reply?.errorCode === ErrorCode.NONE) this.#check(request, reply)
      if (reply === undefined && cluster.scheduler.now > sentAt + responseMsMax) {
        throw new Error(`no response to ${JSON.stringify(request)}\n${cluster.crashes.join('\n')}`)
      }
      return reply === undefined
    })
  }

  #newJobs (): object[] {
    const job = (more: object): object =>
      jobOf(`job ${++this.#number}`, {
        tube: this.of(...tubes),
        priority: this.of(0, 1024),
        delayMs: this.of(0, 0, 100),
        ttrMs: this.of(100, 3000),
        key: this.of(undefined, 'k', 'l'),
        keepMs: this.of(undefined, 400),
        keepFailedMs: this.of(undefined, undefined, 300),
        ...more
      })
    const onChildFailure = this.of('fail', 'run')
    return this.of(
      [job({}), job({})],
      [job({ ownId: 'once', mustMatch: this.of(true, undefined) })],
      [job({ tube: 'a', debounceId: 'd' })],
      [1, 3, 3, undefined].map(parent => job({ parent, onChildFailure }))
    )
  }

  #check (request: any, reply: any): void {
    if (reply.kind === 'jobs-put') {
      for (const [index, { body }] of request.jobs.entries()) {
        if (!reply.known.includes(index)) this.#expectBody(reply.ids[index], body)
      }
    }
    for (const { id, body } of reply.kind === 'jobs-claimed' ? reply.jobs : []) {
      this.#expectBody(id, body)
      this.#held.push({ id, token: request.token })
    }
    for (const { id, state, value, body } of reply.kind === 'job-found' ? reply.jobs : []) {
      if (state !== 'done' || value !== undefined) this.#expectBody(id, value ?? body)
    }
    const isCompletion = request.to === 'deleted' && (request.retry ?? request.from) === undefined && reply.isDone &&
      !reply.isRepeated
    if (isCompletion && this.completed.has(request.id)) this.problems.push(`job ${request.id} has ended twice`)
    if (isCompletion) this.completed.add(request.id)
  }

  #expectBody (id: number, body: Uint8Array): void {
    const text = Buffer.from(body).toString()
    if ((this.bodies.get(id) ?? text) !== text) this.problems.push(`job ${id} has two bodies`)
    this.bodies.set(id, text)
  }
}

/** Begins or ends a fault. */
function disturb ({ cluster, leader }: Jobs, clients: Clients): void {
  const to = clients.of(...cluster.followers).member
  cluster.links.lose = () => false
  cluster.links.delayMs = () => 0.5
  for (const { disk } of cluster.live) disk.fault = undefined
  clients.of<() => unknown>(
    () => {},
    () => {
      cluster.links.delayMs = () => 20
    },
    () => leader.tell({ kind: 'transfer-leader', to }),
    () => {
      leader.disk.fault = operation => operation === 'read' && clients.of(true, false) ? 'EIO' : undefined
    },
    () => {
      cluster.links.lose = ({ kind }) => kind === 'timeout-now'
      leader.tell({ kind: 'transfer-leader', to })
    }
  )()
}

for (const seed of testSeeds(1)) {
  t.test(`seed ${seed}`, async t => {
    const jobLimits = { ...jobLimitsOf(), receiptsMax: 20, resultsMax: 4, resultsBytesMax: 2, valuesBytesMax: 20 }
    const jobs = await setUp({ seed, jobs: { jobLimits } })
    const { cluster } = jobs
    const clients = new Clients(jobs, seed)
    for (let step = 0; step < stepCount; step++) {
      if (step % 30 === 29) disturb(jobs, clients)
      clients.sendRandom()
      const ms = clients.of(-1, -1, 0, 1, 5, 60)
      if (ms >= 0) await clients.run(ms)
    }
    cluster.links.lose = () => false
    for (const { disk } of cluster.live) disk.fault = undefined
    do await clients.run(500)
    while (!clients.isIdle)
    t.same(clients.problems, [])

    jobs.leader = await cluster.elected()
    for (const tube of tubes) await jobs.call(limitsRequest({ keyRate: 0 }, tube))
    for (let rounds = 0; (await jobs.tubes()).length > 0; rounds++) {
      if (rounds === 30) throw new Error(`jobs are stuck: ${JSON.stringify(await jobs.tubes())}`)
      for (const tube of tubes) clients.send({ kind: 'kick-jobs', tube, limit: 1000 })
      for (const job of await jobs.claim({ tubes, limit: 1000, token: 1e6 + rounds })) clients.send(finishRequest(job))
      await clients.run(500)
    }
    t.same(clients.problems, [])
    t.ok(clients.completed.size > 0, 'workers have completed jobs')
    t.match(countsOf(jobs), { ready: 0, reserved: 0, blocked: 0, done: 0, resultBytes: 0 })
    await jobs.done()
  })
}
