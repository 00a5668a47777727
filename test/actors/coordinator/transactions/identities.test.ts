/** Tests the succession of identities: each row of the table in `identities.ts`, and exhausted epochs. */
import t from 'tap'
import {
  end,
  epochMax,
  initialize,
  type Owners,
  type Previous,
  ownershipOf
} from '../../../../src/actors/coordinator/transactions/identities.ts'

const previous: Previous = { producerId: 5, epoch: 3, by: 'asked', isCommit: true }
const owners: Owners = { identity: { producerId: 5, epoch: 4 }, previous }
const identity = (epoch: number, producerId = 5): { producerId: number, epoch: number } => ({ producerId, epoch })

t.test('an identity counts until the next one, and the previous one is known', t => {
  t.equal(ownershipOf(identity(4), owners), 'present')
  t.equal(ownershipOf(identity(3), owners), 'previous')
  t.equal(ownershipOf(identity(2), owners), 'older')
  t.equal(ownershipOf(identity(5), owners), 'older', 'one that nobody was given')
  t.equal(ownershipOf(identity(4, 6), owners), 'unknown')
  t.equal(ownershipOf(identity(-1, -1), owners), 'new')
  t.equal(ownershipOf(identity(0, 0), owners), 'new', 'as a client says that has none')
  const renewed: Owners = { identity: identity(0, 9), previous: { ...previous, epoch: epochMax } }
  t.equal(ownershipOf(identity(epochMax), renewed), 'previous')
  t.equal(ownershipOf(identity(epochMax - 1), renewed), 'older')
  t.equal(ownershipOf(identity(epochMax), { identity: null, previous: null }), 'unknown')
  t.end()
})

t.test('a producer asks for its id and epoch', t => {
  t.same(initialize('new', owners, epochMax), { next: identity(5), previous: null })
  t.same(initialize('present', owners, epochMax), { next: identity(5), previous: identity(4) })
  t.same(initialize('previous', owners, epochMax), { next: identity(4), previous: identity(3) })
  t.same(
    initialize('new', { identity: null, previous: null }, epochMax),
    { next: null, previous: null },
    'a new id, or one without epochs'
  )
  t.end()
})

t.test('a producer continues after a transaction', t => {
  t.same(end('same', identity(4), previous, epochMax), { markerEpoch: 4, next: identity(4), previous: identity(3) })
  t.same(end('raised', identity(4), previous, epochMax), { markerEpoch: 5, next: identity(5), previous: identity(4) })
  t.same(end('never', identity(4), previous, epochMax), { markerEpoch: 5, next: identity(5), previous: null })
  t.end()
})

t.test('clients get epochs up to 2 here, and markers may have 3', t => {
  t.same(end('same', identity(2), null, 2), { markerEpoch: 2, next: identity(2), previous: null })
  t.same(end('raised', identity(2), null, 2), { markerEpoch: 3, next: null, previous: identity(2) })
  t.same(end('never', identity(2), null, 2), { markerEpoch: 3, next: null, previous: null })
  t.same(initialize('present', { identity: identity(2), previous }, 2), { next: null, previous: identity(2) })
  t.same(initialize('new', { identity: identity(2), previous }, 2), { next: null, previous: null })
  t.same(
    initialize('previous', { identity: null, previous }, 2),
    { next: null, previous: identity(3) },
    'it keeps its place while a new producer id is got'
  )
  t.end()
})
