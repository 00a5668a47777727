/** The order in which a tube hands out jobs with keys, against a model that searches all jobs. */
import t from 'tap'
import { Limiter } from '../../../../src/actors/partition/jobs/limits/limiter.ts'
import { Tubes } from '../../../../src/actors/partition/jobs/queue/tubes.ts'
import { PendingSlots, SlotState, shrinkLimits } from '../../../../src/storage/pending/slots.ts'
import fc from '../../../support/properties.ts'
import { override } from '../../../support/override.ts'

const noLimits = { concurrency: 0, keyConcurrency: 0, rate: 0, perMs: 0, burst: 0, attemptsMax: 0 }

/** One tube without a log: each change applies at once. */
class Bench {
  readonly slots = new PendingSlots(true)
  readonly tubes = new Tubes(this.slots)
  readonly tube = this.tubes.get('default')
  #lastId = 0

  put (key: string, priority = 0): number {
    const job = { due: 0, state: SlotState.job, attempts: 0, token: 0, idempotencyKey: '', ttrMs: 1, tube: 'default' }
    const columns = { ...job, priority, optional: key === '' ? undefined : { key } }
    this.tubes.put(this.slots.set(++this.#lastId, columns, { segment: 0, position: 0, bytes: 1 }), 0)
    return this.#lastId
  }

  /** Returns the id of the reserved job. */
  reserve (): number | undefined {
    const slot = this.tubes.best([this.tube])
    if (slot === -1) return undefined
    this.tubes.take(slot)
    this.set(this.slots.id(slot), SlotState.reserved)
    return this.slots.id(slot)
  }

  set (id: number, state: SlotState): void {
    this.slots.setState(this.slots.find(id), state)
    this.tubes.put(this.slots.find(id), 0)
  }

  delete (id: number): void {
    const slot = this.slots.find(id)
    this.slots.remove(slot)
    this.tubes.end(slot)
  }

  limit (keyConcurrency: number): void {
    this.tube.limit(new Limiter({ ...noLimits, keyConcurrency }, { id: 0, now: () => 0, freed: () => {} }))
  }

  renumber (): number {
    const { slots, tubes } = this
    const moves = slots.compact({ canMove: slot => tubes.isInOrder(slot), moved: (from, to) => tubes.move(from, to) })
    tubes.resize()
    return moves
  }
}

t.test('the next job has the smallest priority, then the key with the fewest reservations', async t => {
  override(t, shrinkLimits, { keptSizeMax: 0 })
  const kinds = ['put', 'put', 'put', 'reserve', 'reserve', 'delete', 'release', 'bury', 'limit', 'renumber'] as const
  const steps = fc.array(fc.tuple(fc.constantFrom(...kinds), fc.nat(99), fc.nat(2)), { maxLength: 80 })
  let moves = 0
  fc.assert(fc.property(steps, steps => {
    const bench = new Bench()
    const jobs = new Map<number, { readonly key: string, readonly priority: number, state: SlotState }>()
    const inState = (wanted: SlotState) => [...jobs].filter(([, { state }]) => state === wanted)
    const reserved = (key: string): number => inState(SlotState.reserved).filter(([, job]) => job.key === key).length
    let limit = 0
    for (const [kind, some, small] of steps) {
      const id = [...jobs.keys()][some % jobs.size]
      if (kind === 'put') {
        const key = ['', 'a', 'b', 'c'][some % 4]!
        jobs.set(bench.put(key, small), { key, priority: small, state: SlotState.job })
      } else if (kind === 'reserve') {
        const rankOf = (id: number): number => 1000 * jobs.get(id)!.priority + reserved(jobs.get(id)!.key)
        const allowed = inState(SlotState.job).filter(([, { key }]) => limit === 0 || reserved(key) < limit)
        const best = allowed.filter(([id]) => allowed.every(([other]) => rankOf(id) <= rankOf(other)))
        const taken = bench.reserve()
        if (taken !== best.find(([, { key }]) => taken === undefined || key === jobs.get(taken)!.key)?.[0]) return false
        if (taken !== undefined) jobs.get(taken)!.state = SlotState.reserved
      } else if (kind === 'limit') bench.limit(limit = small)
      else if (kind === 'renumber') moves += bench.renumber()
      else if (id !== undefined && kind === 'delete') {
        bench.delete(id)
        jobs.delete(id)
      } else if (id !== undefined) {
        bench.set(id, jobs.get(id)!.state = kind === 'bury' ? SlotState.buried : SlotState.job)
      }
      const listed = Array.from(bench.tube.ready.inOrder(), slot => bench.slots.id(slot)).sort((a, b) => a - b)
      if (listed.join() !== inState(SlotState.job).map(([id]) => id).join()) return false
      if (bench.tubes.keyCount !== new Set([...jobs.values()].map(({ key }) => key).filter(Boolean)).size) return false
    }
    return true
  }))
  t.ok(moves > 0, 'slots were renumbered')
})

t.test('keys take turns, and a stream of new keys starves none', async t => {
  const bench = new Bench()
  const keyOf = new Map(Array.from('aaaabb', key => [bench.put(key), key]))
  const serve = (): string => {
    const id = bench.reserve()!
    bench.delete(id)
    return keyOf.get(id) ?? '+'
  }
  t.equal([serve(), serve(), serve(), serve()].join(''), 'abab')
  const served = Array.from('wxyz', key => {
    bench.put(key)
    return serve()
  })
  t.equal(served.join(''), 'a++a')
})

t.test('the list of ready jobs foretells the order of their reservations', async t => {
  const bench = new Bench()
  for (const [i, key] of ['a', 'a', 'a', '', 'b', 'b', 'c', 'a', ''].entries()) bench.put(key, i === 5 ? 0 : 1)
  bench.reserve()
  const listed = Array.from(bench.tube.ready.inOrder(), slot => bench.slots.id(slot))
  t.same(listed, listed.map(() => bench.reserve()))
  t.equal(listed.length, 8)
})
