/** Tests the state that the log's entries produce, which is the same on every replica. */
import t from 'tap'
import type { Identity, TransactionEntry } from '../../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { TransactionTable } from '../../../../src/actors/coordinator/transactions/transaction-table.ts'
import { decode, encode } from '../../../../src/base/encoding/msgpack.ts'
import { parts } from './transaction-kit.ts'

const one: Identity = { producerId: 5, epoch: 0 }
const two: Identity = { producerId: 5, epoch: 1 }
const three: Identity = { producerId: 9, epoch: 0 }

const history: readonly TransactionEntry[] = [
  { kind: 'producer', id: 't', ...one, previous: null, timeoutMs: 60_000, at: 1 },
  { kind: 'joined', id: 't', number: 1, topics: parts('a', 0), at: 2 },
  { kind: 'joined', id: 't', number: 1, topics: [...parts('a', 0, 1), ...parts('b', 7)], at: 3 },
  {
    kind: 'ending',
    id: 't',
    number: 1,
    isCommit: true,
    cause: 'asked',
    markerEpoch: 1,
    next: two,
    previous: one,
    at: 4
  },
  { kind: 'ended', id: 't', number: 1, at: 5 },
  { kind: 'joined', id: 't', number: 2, topics: parts('a', 0), at: 6 },
  {
    kind: 'ending',
    id: 't',
    number: 2,
    isCommit: false,
    cause: 'timeout',
    markerEpoch: 2,
    next: null,
    previous: two,
    at: 7
  },
  { kind: 'producer', id: 't', ...three, previous: two, timeoutMs: 5000, at: 8 },
  {
    kind: 'ending',
    id: 't',
    number: 3,
    isCommit: false,
    cause: 'asked',
    markerEpoch: 1,
    next: { producerId: 9, epoch: 1 },
    previous: three,
    at: 9
  }
]

function tableOf (entries: readonly TransactionEntry[]): TransactionTable {
  const table = new TransactionTable()
  for (const entry of entries) table.apply(entry)
  table.checkInvariants()
  return table
}

const phases = (entries: readonly TransactionEntry[]): string[] => entries.map((_, index) => {
  const { phase, number, participants } = tableOf(entries.slice(0, index + 1)).byId.get('t')!
  return `${phase} ${number} ${participants.count}`
})

t.test('a transaction goes from phase to phase', t => {
  t.same(phases(history), [
    'none 0 0',
    'open 1 1',
    'open 1 3',
    'ending 1 3',
    'ended 1 0',
    'open 2 1',
    'ending 2 1',
    'none 2 0',
    'ended 3 0'
  ])
  const metadata = tableOf(history.slice(0, 8)).byId.get('t')!
  t.match(
    metadata,
    { identity: three, previous: { ...two, by: 'timeout', isCommit: false }, timeoutMs: 5000, writer: two },
    'why an identity is the previous one stays known'
  )
  t.end()
})

t.test('an entry that comes twice, or late, changes nothing', t => {
  for (let end = 1; end <= history.length; end++) {
    const table = tableOf(history.slice(0, end))
    const before = encode(table.snapshot())
    // The coordinator chooses each identity when it writes the entry, so only the last entry can be repeated.
    for (const entry of history.slice(0, end)) {
      if (entry.kind !== 'producer' || entry === history[end - 1]) table.apply(entry)
    }
    t.same(encode(table.snapshot()), before, `after ${end}`)
  }
  t.end()
})

t.test('a snapshot has everything', t => {
  for (let end = 0; end <= history.length; end++) {
    const [table, copy] = [tableOf(history.slice(0, end)), tableOf(history)]
    copy.restore(decode(encode(table.snapshot())))
    t.equal(copy.bytes, table.bytes)
    t.same(copy.snapshot(), table.snapshot())
    for (const entry of history.slice(end)) for (const each of [table, copy]) each.apply(entry)
    t.same(copy.snapshot(), table.snapshot())
  }
  t.end()
})

t.test('an id goes only if it has shown no sign of life since', t => {
  const table = tableOf(history.slice(0, 2))
  const bytes = new TransactionTable().bytes
  table.apply({ kind: 'gone', id: 't', at: 1 })
  t.ok(table.byId.has('t'))
  table.apply({ kind: 'gone', id: 't', at: 2 })
  t.notOk(table.byId.has('t'))
  t.equal(table.bytes, bytes)
  for (const entry of history.slice(1, 7)) table.apply(entry)
  t.equal(table.byId.size, 0, 'what follows it does not bring it back')
  t.end()
})
