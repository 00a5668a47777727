/** The conformance tests of flows. All jobs are in one topic, because a Redis cluster allows no other flows. */
import type { ChildFailurePolicy, NewFlowJob } from '../../../src/jobs/storage/storage-features.ts'
import { newJob } from '../kit.ts'
import {
  bodiesOf,
  bodyOf,
  type Check,
  deleted,
  end,
  type FullStorage,
  hourMs,
  kicked,
  reaches,
  resultOf,
  take,
  takeSoon
} from './kit.ts'

const job = (name: string, more: Partial<NewFlowJob> = {}): NewFlowJob => ({ ...newJob('a', bodyOf(name)), ...more })
const keyOf = (id: number): { id: number, topic: string } => ({ id, topic: 'a' })

/**
 * ```
 *  root --+-- middle --+-- first
 *         |            `-- second
 *         `-- side
 * ```
 */
async function putTree (
  storage: FullStorage,
  policy: ChildFailurePolicy
): Promise<Record<'first' | 'second' | 'middle' | 'side' | 'root', number>> {
  const root = await storage.putFlow([
    job('first', { parent: 2 }),
    job('second', { parent: 2 }),
    job('middle', { parent: 4 }),
    job('side', { parent: 4 }),
    job('root', { keepMs: hourMs })
  ], policy)
  const [middle, side] = (await storage.children(root)).map(({ id }) => id) as [number, number]
  const [first, second] = (await storage.children(middle)).map(({ id }) => id) as [number, number]
  return { first, second, middle, side, root }
}

export function flows (check: Check): void {
  check('a parent runs after its children, and reads their results', async (t, storage, subject) => {
    const ids = await putTree(storage, 'fail')
    t.strictSame(
      await storage.counts('a'),
      new Map([['a', { delayed: 0, ready: 3, reserved: 0, buried: 0, blocked: 2 }]])
    )
    t.match(await storage.find(ids.middle), { state: 'delayed', isBlocked: true, parent: ids.root })
    t.equal(await storage.finish(keyOf(ids.middle), undefined, kicked), false, 'a blocked job cannot be kicked')
    const [first, second, side, ...others] = await take(storage, 'a', 9)
    t.strictSame([first!.keepsResult, others], [true, []])
    await end(storage, first, resultOf('one'))
    await end(storage, side, deleted)
    await end(storage, second, kicked)
    await subject.advance(2 * hourMs)

    if (subject.isPersistent) await storage.close()
    const next = await subject.connect() as FullStorage
    const retried = await take(next, 'a', 9)
    t.strictSame(bodiesOf(retried), ['second'])
    await end(next, retried[0], resultOf('two'))
    const [middle] = await takeSoon(next, 'a')
    t.strictSame(await next.children(middle!.id), [
      { ...keyOf(ids.first), state: 'done', result: Buffer.from('one') },
      { ...keyOf(ids.second), state: 'done', result: Buffer.from('two') }
    ], 'a child without keep stays for its parent')
    await end(next, middle, resultOf('three'))
    await reaches(next, ids.first, 'unknown')
    await end(next, (await takeSoon(next, 'a'))[0], resultOf('all'))
    await reaches(next, ids.middle, 'unknown')
    t.strictSame(await next.status(ids.root), { state: 'done', result: Buffer.from('all') })
    t.strictSame([await next.counts(), await next.children(ids.root)], [new Map(), []])
  })

  check('children that finish at once unblock their parent once, after its delay', async (t, storage, subject) => {
    const connections = [storage, await subject.connect(), await subject.connect()]
    const flow = [
      ...Array.from({ length: 12 }, () => job('child', { parent: 12 })),
      job('root', { uniqueId: 'x', delayMs: 30_000 })
    ]
    const roots = await Promise.all(connections.map(async other => await other.putFlow!(flow, 'fail')))
    t.equal(new Set(roots).size, 1)
    const children = await take(storage, 'a', 99)
    t.equal(children.length, 12, 'a repeated flow puts nothing')
    await Promise.all(children.map(async (child, index) => await end(connections[index % 3]!, child, deleted)))
    t.strictSame(await take(storage, 'a', 9), [])
    await subject.advance(30_001)
    t.strictSame(bodiesOf(await take(storage, 'a', 9)), ['root'])
  })

  check('a buried child fails its ancestors until it is kicked', async (t, storage) => {
    const ids = await putTree(storage, 'fail')
    const [first, second, side] = await take(storage, 'a', 9)
    await end(storage, side, deleted)
    for (const child of [first, second]) await end(storage, child, { to: 'buried', error: 'broken' })
    t.match(await storage.counts('a'), new Map([['a', { ready: 0, buried: 2, blocked: 2, failed: 2 }]]))
    t.match(await storage.children(ids.root), [{ state: 'failed' }, { state: 'done' }])
    await storage.finish(first!, undefined, kicked)
    t.match(await storage.status(ids.root), { state: 'failed' }, 'another child is still buried')
    await storage.finish(second!, undefined, kicked)
    t.strictSame(await storage.status(ids.root), { state: 'pending' })
    for (const child of await take(storage, 'a', 9)) await end(storage, child, deleted)
    t.strictSame(bodiesOf(await takeSoon(storage, 'a')), ['middle'])
  })

  check('with the policy run, buried and cancelled children have finished for good', async (t, storage) => {
    const ids = await putTree(storage, 'run')
    t.equal(await storage.finish(keyOf(ids.second), undefined, deleted), true)
    const [first, side] = await take(storage, 'a', 9)
    await end(storage, first, { to: 'buried', error: 'broken' })
    t.equal(await storage.finish(first!, undefined, kicked), false)
    const [middle] = await takeSoon(storage, 'a')
    t.strictSame(await storage.children(ids.middle), [
      { ...keyOf(ids.first), state: 'failed', error: 'broken' },
      { ...keyOf(ids.second), state: 'cancelled' }
    ])
    t.strictSame(await storage.status(ids.root), { state: 'pending' })
    for (const child of [middle, side]) await end(storage, child, deleted)
    await end(storage, (await takeSoon(storage, 'a'))[0], { to: 'buried' })
    t.strictSame(await storage.status(ids.root), { state: 'buried' }, 'a root is buried as any other job')
    t.equal((await storage.children(ids.root)).length, 2)
  })

  check('deleting a job cancels its flow, and running jobs once they are released', async (t, storage, subject) => {
    const ids = await putTree(storage, 'fail')
    const [first, second] = await take(storage, 'a', 2)
    t.equal(await storage.finish(keyOf(ids.side), undefined, deleted), true)
    await reaches(storage, ids.root, 'cancelled')
    await reaches(storage, ids.middle, 'cancelled')
    t.match(await storage.find(ids.second), { state: 'reserved' })
    t.strictSame(await storage.children(ids.middle), [], 'a finished job lists no children')
    await end(storage, first, kicked)
    t.strictSame(await take(storage, 'a', 9), [], 'the released child is never claimed')
    t.equal(await storage.extend(second!, second!.token), true)
    await subject.advance(60_001)
    t.strictSame(await take(storage, 'a', 9), [], 'nor the one whose TTR has expired')
    for (const id of [ids.first, ids.second, ids.middle, ids.side]) await reaches(storage, id, 'unknown')
    t.strictSame([await storage.counts(), await storage.status(ids.root)], [new Map(), { state: 'cancelled' }])
  })

  check('a cancelled flow without keep can be put again while one of its jobs still runs', async (t, storage) => {
    const flow = [job('child', { parent: 1 }), job('root', { uniqueId: 'x' })]
    const first = await storage.putFlow(flow, 'fail')
    const [child] = await take(storage, 'a')
    t.equal(await storage.finish(keyOf(first), undefined, deleted), true)
    const second = await storage.putFlow(flow, 'fail')
    t.not(second, first)
    await end(storage, child, deleted)
    await storage.sweep(['a'])
    await reaches(storage, first, 'unknown')
    t.equal(await storage.putFlow(flow, 'fail'), second, 'the new flow keeps the unique id')
  })

  check('a flow with keep can be put again once it is cancelled', async (t, storage) => {
    const flow = [job('child', { parent: 1 }), job('root', { uniqueId: 'x', keepMs: hourMs })]
    const first = await storage.putFlow(flow, 'fail')
    t.equal(await storage.finish(keyOf(first), undefined, deleted), true)
    t.not(await storage.putFlow(flow, 'fail'), first)
    t.strictSame(
      [await storage.status(first), bodiesOf(await take(storage, 'a', 9))],
      [{ state: 'cancelled' }, ['child']]
    )
  })

  check('deleting a failed root removes its buried child', async (t, storage) => {
    const ids = await putTree(storage, 'fail')
    await end(storage, (await take(storage, 'a'))[0], { to: 'buried' })
    t.equal(await storage.finish(keyOf(ids.root), undefined, deleted), true)
    for (const id of [ids.first, ids.second, ids.middle, ids.side]) await reaches(storage, id, 'unknown')
    t.strictSame(await storage.counts(), new Map())
  })
}
