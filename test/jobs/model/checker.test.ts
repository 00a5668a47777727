import t from 'tap'
import { check } from './checker.ts'
import { type Call, History } from './history.ts'
import type { Freedoms, Model, Plan } from './model.ts'

type Line = readonly [start: number, end: number, step: Call['step'], seen: unknown, effect?: Call['effect']]

const leaf: Plan = { name: 'j1', topic: 'a', priority: 0, delay: 'none', isKept: false, policy: 'fail', children: [] }
const flow: Plan = { ...leaf, name: 'j2', children: [leaf] }
const whole = { ready: 1, blocked: 1 }
const put = (model: Model): number => model.add(flow, 2).id
const stats = (model: Model): unknown => model.stats('a')

function problemOf (lines: readonly Line[], freedoms: Freedoms = {}): string | undefined {
  const history = new History()
  for (const [start, end, step, seen, effect = 'certain'] of lines) {
    history.calls.push({
      client: 'c',
      text: step.name,
      isRead: step === stats,
      start,
      end,
      startMs: start,
      endMs: end,
      step,
      seen,
      effect
    })
  }
  return check(history, freedoms)?.summary
}

t.test('a call takes effect at one moment between its start and its end', async t => {
  t.equal(problemOf([[1, 6, put, 2], [2, 3, stats, {}], [4, 5, stats, whole]]), undefined)
  t.match(problemOf([[1, 6, put, 2], [2, 3, stats, whole], [4, 5, stats, {}]]), '4-5')
  t.equal(problemOf([[1, 2, put, 2], [3, 4, stats, {}]]), '3-4 c stats -> {}, but the model has {ready:1,blocked:1}')
})

t.test('a failed call takes effect once and wholly, or not at all', async t => {
  for (const effect of ['optional', 'unknown'] as const) {
    const failed: Line = [1, 2, put, 'UNAVAILABLE', effect]
    for (const seen of [{}, whole]) t.equal(problemOf([failed, [3, 4, stats, seen]]), undefined)
    for (const seen of [{ ready: 1 }, { ready: 2, blocked: 2 }]) t.ok(problemOf([failed, [3, 4, stats, seen]]))
    t.equal(problemOf([failed, [3, 4, stats, {}], [5, 6, stats, whole]]) === undefined, effect === 'unknown')
  }
})

t.test('a refused call changes nothing', async t => {
  t.ok(problemOf([[1, 2, put, 'QUEUE_FULL', 'none'], [3, 4, stats, whole]]))
})

t.test('a cancellation takes steps only where it may, and never leaves a child ready', async t => {
  const cancelled: Line[] = [[1, 2, put, 2], [3, 4, model => model.cancel(model.find(2), true), true]]
  const inSteps: Line[] = [...cancelled, [5, 6, stats, { blocked: 1 }], [7, 8, stats, {}]]
  t.ok(problemOf(inSteps))
  t.equal(problemOf(inSteps, { cancelsInSteps: true }), undefined)
  t.ok(problemOf([...cancelled, [5, 6, stats, { ready: 1 }]], { cancelsInSteps: true }))
})

const claim = (model: Model): number => model.claim('a', 1, 't', undefined, false).length

t.test('a buried child may show as blocked only while its flow is being cancelled', async t => {
  const bury = (model: Model): string => model.finish(model.held('t'), { to: 'buried', error: 'e' })
  const peek = (model: Model): unknown => (model.peek(model.listed('a', 'buried')[0]) as { state?: string }).state
  const buried: Line[] = [[1, 2, put, 2], [3, 4, claim, 1], [5, 6, bury, 'ok'], [9, 10, peek, 'blocked']]
  t.match(problemOf(buried, { cancelsInSteps: true }), '9-10')
  const cancel: Line = [7, 8, model => model.cancel(model.find(2), true), true]
  t.equal(problemOf([...buried, cancel], { cancelsInSteps: true }), undefined)
})

t.test('a reservation expires only after its TTR', async t => {
  const reserved: Line[] = [[1, 2, model => model.add({ ...leaf, isBrief: true }, 1).id, 1], [3, 4, claim, 1]]
  t.ok(problemOf([...reserved, [5, 6, stats, { ready: 1 }]]))
  t.equal(problemOf([...reserved, [500, 501, stats, { ready: 1 }]]), undefined)
})

t.test('a limit holds a job back until another is given back', async t => {
  for (const limits of [{ rate: 1 }, { concurrency: 1 }, { keyConcurrency: 1 }]) {
    const full: Line[] = [
      [1, 2, model => model.setLimits('a', limits), 'ok'],
      [3, 4, model => [1, 2].map(id => model.add(leaf, id).id), [1, 2]],
      [5, 6, claim, 1]
    ]
    const freed: Line[] = [...full, [7, 8, model => model.giveBack(model.held('t')), 'ok']]
    t.match(problemOf([...full, [7, 8, claim, 1]]), '7-8')
    t.match(problemOf([...freed, [9, 10, claim, 0]]), '9-10')
    t.equal(problemOf([...freed, [9, 10, claim, 1]]), undefined)
  }
})
