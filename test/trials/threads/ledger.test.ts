import t from 'tap'
import { Ledger, Recipient } from './ledger.ts'

t.test('streams may interleave, and aborted values are not owed', async t => {
  const ledger = new Ledger()
  const recipient = new Recipient(ledger)
  ledger.next('a', { isAborted: true })
  for (const value of [ledger.next('a'), ledger.next('b', { dueMs: 5 })].reverse()) {
    t.notOk(recipient.hasAll)
    recipient.receive(value, 5)
  }
  t.ok(recipient.hasAll)
  t.same(recipient.faults, [])
})

t.test('each kind of fault is named', async t => {
  const ledger = new Ledger()
  const recipient = new Recipient(ledger)
  const [first, second] = [ledger.next('a'), ledger.next('a')]
  const wrong = [ledger.next('b', { dueMs: 6 }), ledger.next('c', { isAborted: true }), ledger.next('d').fill(0, 99)]
  ledger.next('e')
  for (const value of [second, first, second, ...wrong, Buffer.from('f#9;')]) recipient.receive(value, 5)
  t.same(recipient.faults, [
    'reordered: a#0;',
    'doubled: a#1;',
    'early: b#2;',
    'visible though aborted: c#3;',
    'damaged: d#4;',
    'never sent: f#9;',
    'lost: e#5;'
  ])
})
