/** The columns, tubes and idempotency keys of jobs agree with plain maps. */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import type { JobColumns } from '../../../src/storage/pending/entries.ts'
import { JobTable } from '../../../src/storage/pending/job-table.ts'

const job: JobColumns = {
  due: 0,
  state: 4,
  priority: 0,
  attempts: 0,
  token: 0,
  idempotencyKey: '',
  ttrMs: 1,
  tube: 'a'
}

t.test('own ids are found while the table grows and shrinks', async t => {
  const random = seededRandom(1)
  const below = (end: number): number => Math.floor(random.next() * end)
  const size = 8000
  const table = new JobTable()
  table.resize(size)
  const plain = new Map<number, JobColumns>()
  for (const share of [0.9, 0.05, 0.6, 0]) {
    for (let slot = 0; slot < size; slot++) {
      const old = plain.get(slot)
      if (old !== undefined && random.next() >= share) {
        table.remove(slot)
        plain.delete(slot)
        if (table.findByKey(old.tube, old.idempotencyKey) !== -1) t.fail('an id that was removed is found')
      } else if (old === undefined && random.next() < share) {
        // Neighbours may have the same id, in different tubes.
        const idempotencyKey = `\ufeff${slot >> 1}${'ü'.repeat(below(2) * below(124))}`
        plain.set(slot, { ...job, idempotencyKey, tube: `${slot % 2} ${below(3)}` })
        table.add(slot, plain.get(slot)!)
      }
    }
    t.same(
      [...plain].filter(([slot, { tube, idempotencyKey }]) =>
        table.findByKey(tube, idempotencyKey) !== slot || table.tube(slot) !== tube
      ),
      []
    )
    t.equal(
      table.idempotencyKeysBytes,
      plain.values().reduce((sum, { idempotencyKey }) => sum + Buffer.byteLength(idempotencyKey), 0)
    )
  }
  t.equal(table.tubeCount, 0)
})

t.test('an id that two slots have during a replay stays with the slot that remains', async t => {
  const table = new JobTable()
  table.resize(2)
  for (const slot of [0, 1]) table.add(slot, { ...job, idempotencyKey: 'x' })
  table.remove(0)
  t.equal(table.findByKey('a', 'x'), 1)
})
