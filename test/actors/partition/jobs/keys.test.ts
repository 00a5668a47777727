/** The order in which a tube hands out jobs with keys, against a model that searches all jobs. */
import t from 'tap'
import { Limiter } from '../../../../src/actors/partition/jobs/limits/limiter.ts'
import { Tubes } from '../../../../src/actors/partition/jobs/queue/tubes.ts'
import { Rows, RowState, shrinkLimits } from '../../../../src/storage/pending/rows.ts'
import fc from '../../../support/properties.ts'
import { override } from '../../../support/override.ts'

const noLimits = { concurrency: 0, keyConcurrency: 0, rate: 0, perMs: 0, burst: 0, attemptsMax: 0 }

/** One tube without a log: each change applies at once. */
class Bench {
  readonly rows = new Rows(true)
  readonly tubes = new Tubes(this.rows)
  readonly tube = this.tubes.get('default')
  #lastId = 0

  put (key: string, priority = 0): number {
    const job = { due: 0, state: RowState.job, attempts: 0, token: 0, idempotencyKey: '', ttrMs: 1, tube: 'default' }
    const columns = { ...job, priority, optional: key === '' ? undefined : { key } }
    this.tubes.put(this.rows.set(++this.#lastId, columns, { segment: 0, position: 0, bytes: 1 }), 0)
    return this.#lastId
  }

  /** Returns the id of the reserved job. */
  reserve (): number | undefined {
    const row = this.tubes.best([this.tube])
    if (row === -1) return undefined
    this.tubes.take(row)
    this.set(this.rows.id(row), RowState.reserved)
    return this.rows.id(row)
  }

  set (id: number, state: RowState): void {
    this.rows.setState(this.rows.find(id), state)
    this.tubes.put(this.rows.find(id), 0)
  }

  delete (id: number): void {
    const row = this.rows.find(id)
    this.rows.remove(row)
    this.tubes.end(row)
  }

  limit (keyConcurrency: number): void {
    this.tube.limit(new Limiter({ ...noLimits, keyConcurrency }, { id: 0, now: () => 0, freed: () => {} }))
  }

  renumber (): number {
    const { rows, tubes } = this
    const moves = rows.compact({ canMove: row => tubes.isInOrder(row), moved: (from, to) => tubes.move(from, to) })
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
    const jobs = new Map<number, { readonly key: string, readonly priority: number, state: RowState }>()
    const inState = (wanted: RowState) => [...jobs].filter(([, { state }]) => state === wanted)
    const reserved = (key: string): number => inState(RowState.reserved).filter(([, job]) => job.key === key).length
    let limit = 0
    for (const [kind, some, small] of steps) {
      const id = [...jobs.keys()][some % jobs.size]
      if (kind === 'put') {
        const key = ['', 'a', 'b', 'c'][some % 4]!
        jobs.set(bench.put(key, small), { key, priority: small, state: RowState.job })
      } else if (kind === 'reserve') {
        const rankOf = (id: number): number => 1000 * jobs.get(id)!.priority + reserved(jobs.get(id)!.key)
        const allowed = inState(RowState.job).filter(([, { key }]) => limit === 0 || reserved(key) < limit)
        const best = allowed.filter(([id]) => allowed.every(([other]) => rankOf(id) <= rankOf(other)))
        const taken = bench.reserve()
        if (taken !== best.find(([, { key }]) => taken === undefined || key === jobs.get(taken)!.key)?.[0]) return false
        if (taken !== undefined) jobs.get(taken)!.state = RowState.reserved
      } else if (kind === 'limit') bench.limit(limit = small)
      else if (kind === 'renumber') moves += bench.renumber()
      else if (id !== undefined && kind === 'delete') {
        bench.delete(id)
        jobs.delete(id)
      } else if (id !== undefined) bench.set(id, jobs.get(id)!.state = kind === 'bury' ? RowState.buried : RowState.job)
      const listed = Array.from(bench.tube.ready.inOrder(), row => bench.rows.id(row)).sort((a, b) => a - b)
      if (listed.join() !== inState(RowState.job).map(([id]) => id).join()) return false
      if (bench.tubes.keyCount !== new Set([...jobs.values()].map(({ key }) => key).filter(Boolean)).size) return false
    }
    return true
  }))
  t.ok(moves > 0, 'rows were renumbered')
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
  const listed = Array.from(bench.tube.ready.inOrder(), row => bench.rows.id(row))
  t.same(listed, listed.map(() => bench.reserve()))
  t.equal(listed.length, 8)
})
