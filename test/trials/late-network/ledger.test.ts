import t from 'tap'
import { Ledger } from './ledger.ts'

t.test('it finds each fault of jobs', async t => {
  const ledger = new Ledger([])
  for (const [i, id] of [1, 2, 3, 4, 6, 5].entries()) ledger.add({ kind: 'put', job: `a ${i}`, id })
  for (const [i, id] of [[1, 2], [1, 9], [2, 3], [2, 3], [3, 4], [4, 6], [5, 5]] as const) {
    ledger.add({ kind: 'started', job: `a ${i}`, id, attempts: 1, atMs: 10 })
  }
  ledger.add({ kind: 'cancelled', job: 'a 3', id: 4, attempts: 1, atMs: 9 })
  ledger.add({ kind: 'cancelled', job: 'a 4', id: 6, attempts: 0, atMs: 9 })
  ledger.add({ kind: 'cancelled', job: 'a 5', id: 5, attempts: 1, atMs: 11 })
  ledger.checkJobs()
  t.strictSame(Object.fromEntries(ledger.problems), {
    'jobs that never ran': ['a 0'],
    'doubled puts': ['a 1'],
    'jobs that ran twice within their TTR': ['a 2'],
    'jobs that started after their cancellation': ['a 3'],
    'reordered puts': ['a 4']
  })
})

t.test('it finds each fault of messages', async t => {
  const ledger = new Ledger(['g'])
  const log = ['a 1', 'b 0', 'a 0', 'b 0']
  for (const message of ['a 0', 'a 1', 'b 0', 'b 1']) ledger.add({ kind: 'sent', message })
  for (const message of log) ledger.add({ kind: 'consumed', group: 'g', message })
  ledger.checkMessages(log)
  t.strictSame(Object.fromEntries(ledger.problems), {
    'doubled messages': ['b 0'],
    'reordered messages': ['a 0'],
    'lost messages': ['b 1'],
    'messages that the group g missed': ['b 1']
  })
})
