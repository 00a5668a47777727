// own process: it measures the memory of the process
/** Jobs use no heap memory each. The measurement includes whatever V8 compiles meanwhile. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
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

t.test('own ids take no heap, and all memory returns', async t => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const usedBytes = (): { heap: number, all: number } => {
    // The second collection waits until the buffers of the first are freed.
    collect()
    collect()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return { heap: heapUsed, all: heapUsed + arrayBuffers }
  }
  const size = 100_000
  const table = new JobTable()
  const before = usedBytes()
  table.resize(size)
  for (let slot = 0; slot < size; slot++) table.add(slot, { ...job, idempotencyKey: String(slot).padStart(36, '0') })
  t.ok(usedBytes().heap - before.heap < 10 * size)
  for (let slot = 1; slot < size; slot++) table.remove(slot)
  for (let slot = 1; slot < size; slot++) table.add(slot, { ...job, tube: `user-${slot}` })
  for (let slot = 1; slot < size; slot++) table.remove(slot)
  table.resize(1)
  t.ok(usedBytes().all - before.all < 10 * size)
  t.equal(table.findByKey('a', '0'.repeat(36)), 0)
})
