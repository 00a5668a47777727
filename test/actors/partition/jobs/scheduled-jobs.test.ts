/** The jobs and flows that schedules put. The timing of schedules is tested with the pending messages. */
import t from 'tap'
import { ttrMsMax } from '../../../../src/actors/partition/jobs/messages.ts'
import { timingOf } from '../../../../src/client/schedule-timing.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { jobBounds } from '../../../../src/protocol/domain/job-bounds.ts'
import { jobOf, type Jobs, open } from './kit.ts'
import { bury, complete, take } from './results-kit.ts'

const plain = { key: null, headers: [], tube: 'root', priority: 3, ttrMs: 60_000, jobKey: '', keepMs: 0 }
const child = (tube: string, parent: number, more = {}): object => ({
  tube,
  priority: 0,
  delayMs: 0,
  ttrMs: 60_000,
  body: Buffer.from(tube),
  parent,
  ...more
})

const set = async (jobs: Jobs, template: object, every: '1s' | '3650d' = '3650d'): Promise<any> =>
  await jobs.call({
    kind: 'set-schedule',
    name: 'sweep',
    timing: timingOf({ every, overlap: 'skip' }, 'jobs'),
    template: { ...plain, value: Buffer.from('x'), ...template }
  })
const triggerRequest = { kind: 'control-schedule', name: 'sweep', tube: '', action: 'trigger' }

t.test('a template is checked at both sides of each bound', async t => {
  const jobs = await open(t)
  const delayed = (delayMs: number): object => ({ descendants: [child('a', 1, { delayMs })] })
  const bounds: Array<[problem: RegExp, valid: object, invalid: object]> = [
    [/a tube/, { tube: 'x'.repeat(200) }, { tube: 'x'.repeat(201) }],
    [/has a body/, { value: Buffer.alloc(0) }, { value: null }],
    [/message key/, {}, { key: Buffer.from('k') }],
    [/no headers/, {}, { headers: [{ key: 'h', value: null }] }],
    [/onChildFailure/, { onChildFailure: 'run' }, { onChildFailure: null }],
    [/priority/, { priority: 0 }, { priority: -1 }],
    [/priority/, { priority: jobBounds.priorityMax }, { priority: jobBounds.priorityMax + 1 }],
    [/time to run/, { ttrMs: 1 }, { ttrMs: 0 }],
    [/time to run/, { ttrMs: ttrMsMax }, { ttrMs: ttrMsMax + 1 }],
    [/delay/, delayed(0), delayed(-1)],
    [/delay/, delayed(ttrMsMax), delayed(ttrMsMax + 1)]
  ]
  for (const [errorMessage, valid, invalid] of bounds) {
    t.equal((await set(jobs, valid)).errorCode, ErrorCode.NONE)
    t.match(await set(jobs, invalid), { errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
  }
})

t.test('a run has the options of its template, and the key of the run', async t => {
  const jobs = await open(t)
  const templates = [
    {},
    { jobKey: 'k', keepMs: 500 },
    { keepFailedMs: 700 },
    { jobKey: 'k', keepMs: 5, keepFailedMs: 7 }
  ]
  for (const template of templates as Array<Record<string, unknown>>) {
    await set(jobs, template)
    const { run } = await jobs.call(triggerRequest)
    const { key, keepMs, keepFailedMs, onChildFailure, trace, runKey } = await jobs.find(run)
    const expected = [template.jobKey, template.keepMs, template.keepFailedMs, undefined, undefined]
    t.strictSame([key, keepMs, keepFailedMs, onChildFailure, trace], expected)
    const taken = await take(jobs, 'root')
    t.match(runKey, /^sweep@\d+$/)
    t.match(taken, { id: run, priority: 3, text: 'x', runKey, trace: undefined })
  }
})

t.test('a run of a flow puts its tree, whose jobs share a trace', async t => {
  const jobs = await open(t)
  await jobs.put('before')
  for (const [onChildFailure, policy] of [[undefined, 'fail'], ['run', 'run']] as const) {
    await set(jobs, { onChildFailure, descendants: [child('a', 1), child('b', 3), child('c', 3, { delayMs: 900 })] })
    const { run } = await jobs.call(triggerRequest)
    const flow = []
    for (const back of [3, 2, 1, 0]) flow.push(await jobs.find(run - back))
    t.match(flow, [
      { state: 'ready', parent: run - 2, delayMs: 0 },
      { state: 'blocked', parent: run },
      { state: 'delayed', parent: run, delayMs: 900 },
      { state: 'blocked', children: 2, onChildFailure: policy }
    ])
    const [a, b] = [await complete(jobs, 'a'), await complete(jobs, 'b')]
    t.match(a, { runKey: flow[3].runKey, trace: /./ })
    t.equal(b.trace, a.trace)
  }
})

t.test('a tick is skipped while a job of the last run can still run', async t => {
  const jobs = await open(t)
  const ticks = async (): Promise<boolean> => {
    const before = await jobs.put('marker')
    await jobs.cluster.run(1000)
    return await jobs.put('marker') > before + 1
  }
  await set(jobs, { descendants: [child('a', 2), child('b', 2), child('middle', 3)] }, '1s')
  t.same([await ticks(), await ticks()], [true, false])
  await bury(jobs, 'a', 'oops')
  const running = await take(jobs, 'b')
  t.equal(await ticks(), false, 'a sibling of the buried job runs')
  await jobs.finish(running.id, running.token, 'deleted')
  t.equal(await ticks(), true, 'the rest needs a kick')
  await set(jobs, { tube: 'single' }, '1s')
  t.same([await ticks(), await ticks()], [true, false], 'a run in the former tube does not count')
  const { id, token } = await take(jobs, 'single')
  t.equal(await ticks(), false)
  await jobs.finish(id, token, 'buried')
  t.equal(await ticks(), true)
  await complete(jobs, 'single')
  t.equal(await ticks(), true)
})

t.test('a run needs room for all its jobs and keys, beside the puts in flight', async t => {
  const jobs = await open(t, { keysMax: 3 }, { settings: { 'ringmq.pending.max': '7' } })
  const fits = async (...keys: Array<string | undefined>): Promise<boolean> => {
    await set(jobs, { descendants: keys.map(key => child('a', keys.length, { key })) })
    const put = jobs.send({ kind: 'put-jobs', jobs: [jobOf('x', { key: 'in flight' })] })
    const { errorCode, run } = await jobs.call(triggerRequest)
    for (const id of [...put().ids, run]) await jobs.call({ kind: 'cancel-job', id })
    return errorCode === ErrorCode.NONE
  }
  await jobs.put('x', { key: 'stored' })
  t.same([await fits('a'), await fits('a', 'b')], [true, false])
  t.same([await fits('a', 'a', 'a'), await fits(...Array(4).fill(undefined))], [true, false])
})

t.test('two runs in one millisecond get keys of their own, which a put then finds', async t => {
  const jobs = await open(t)
  await set(jobs, {})
  const ownId = `sweep@${jobs.cluster.scheduler.clock.wallMs() + 10}`
  await jobs.put('x', { tube: 'root', ownId })
  const runs = [jobs.send(triggerRequest), jobs.send(triggerRequest)]
  await jobs.cluster.run(10)
  const keys = [ownId]
  for (const run of runs) keys.push((await jobs.find(run().run)).runKey)
  t.equal(new Set(keys).size, 3)
  t.equal(await jobs.put('x', { tube: 'root', ownId: keys[2]! }), runs[1]!().run)
})
