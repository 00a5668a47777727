/** Producers and transactions beside a plain list of the log's entries, through commits, truncations and snapshots. */
import t from 'tap'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { Transactions } from '../../../src/actors/partition/transactions/transactions.ts'
import { ProducerState } from '../../../src/actors/partition/writing/producer-state.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { firstSeed } from '../../support/seeds.ts'

/** An entry's offset is its index. */
interface Entry {
  readonly producerId: number
  readonly kind: 'batch' | 'commit' | 'abort'
}

const producerIds = [0, 1, 2]
const sequenceOf = (log: readonly Entry[], id: number): number =>
  log.filter(({ producerId, kind }) => producerId === id && kind === 'batch').length

function transactionsIn (log: readonly Entry[]) {
  const all: Array<{ producerId: number, first: number, marker: number, isAborted: boolean }> = []
  for (const [offset, { producerId, kind }] of log.entries()) {
    let open = all.find(one => one.producerId === producerId && one.marker === Infinity)
    if (open === undefined && kind === 'commit') continue
    if (open === undefined) all.push(open = { producerId, first: offset, marker: Infinity, isAborted: false })
    if (kind !== 'batch') Object.assign(open, { marker: offset, isAborted: kind === 'abort' })
  }
  return all
}

function expectedOf (log: readonly Entry[], settledEnd: number): unknown {
  const all = transactionsIn(log)
  const undecided = all.filter(({ marker }) => marker >= settledEnd).map(({ first }) => first)
  return {
    undecided,
    lastStable: Math.min(settledEnd, ...undecided),
    aborted: all.filter(one => one.isAborted && one.marker < settledEnd).map(({ first, marker }) => [first, marker]),
    producers: producerIds.map(id => {
      const offset = log.findLastIndex(({ producerId, kind }) => producerId === id && kind !== 'batch')
      const open = all.find(({ producerId, marker }) => producerId === id && marker === Infinity)
      return [open?.first, offset < 0 ? undefined : [offset, 100 + offset, 0, 200 + offset], 'next']
    })
  }
}

function actualOf ({ transactions, producers }: PartitionState, log: readonly Entry[], settledEnd: number): unknown {
  return {
    undecided: transactions!.firstOffsets(settledEnd),
    lastStable: transactions!.lastStableOffset(settledEnd),
    aborted: transactions!.abortedIn(0, Infinity, Infinity).ranges!.map(({ first, marker }) => [first, marker]),
    producers: producerIds.map(id => {
      const ended = producers.endedOf(id)
      return [
        transactions!.openFrom(id),
        ended && [ended.offset, ended.number, ended.epoch, ended.coordinatorTerm],
        producers.check(id, 0, sequenceOf(log, id), 0).kind
      ]
    })
  }
}

t.test('the state always equals what the log says', async t => {
  const random = seededRandom(firstSeed)
  const below = (end: number): number => Math.floor(random.next() * end)
  for (let run = 0; run < 6; run++) {
    const state = new PartitionState()
    state.transactions = new Transactions()
    const log: Entry[] = []
    let settledEnd = 0
    // Odd runs restore no snapshot, so that their list of transactions grows until it is pruned.
    for (let step = 0; step < 400; step++) {
      const choice = below(10)
      const end = Math.max(settledEnd, log.length - below(5))
      if (choice === 0) state.truncate((log.length = end) as Offset)
      else if (choice === 1) state.transactions.settle(settledEnd = end)
      else if (choice === 2 && run % 2 === 0) state.restore(state.snapshot())
      else {
        const [producerId, kind] = [below(3), (['batch', 'batch', 'commit', 'abort'] as const)[below(4)]!]
        const marker = { producerId, epoch: 0, number: 100 + log.length, coordinatorTerm: 200 + log.length }
        const baseSequence = sequenceOf(log, producerId)
        const batch = kind === 'batch'
          ? buildBatch({ records: [{}], attributes: 0x10, producerId, producerEpoch: 0, baseSequence })
          : markerBatch({ ...marker, isCommit: kind === 'commit' }, 1)
        stamp(batch, 0, log.length, 1)
        state.apply(batch)
        log.push({ producerId, kind })
      }
      state.checkInvariants(log.length)
      const [actual, expected] = [actualOf(state, log, settledEnd), expectedOf(log, settledEnd)]
      if (JSON.stringify(actual) === JSON.stringify(expected)) continue
      t.same(actual, expected, `step ${step}`)
      return
    }
    t.ok(settledEnd > 100)
  }
})

t.test('a read finds its aborted ranges in the file of exactly those segments that have one', async t => {
  const transactions = new Transactions()
  transactions.settle(50)
  for (const base of [0, 10, 20, 30]) transactions.filed(base, base + 10, base !== 10)
  const filed = (): number[] =>
    [0, 9, 10, 19, 20, 29, 30, 39, 40].filter(offset => transactions.abortedIn(offset, 50, 1).ranges === null)
  t.same(filed(), [0, 9, 20, 29, 30, 39])
  transactions.unfiled(20, 30)
  transactions.forgetBefore(9)
  t.same(filed(), [0, 9, 30, 39])
  transactions.forgetBefore(10)
  t.same(filed(), [30, 39])
  transactions.checkInvariants(50)
})

t.test('a full table evicts its oldest tenth, the first of equals first, and none with an open transaction', async t => {
  const state = new ProducerState(30, id => id === 0)
  const timestamps = [0, 5, 1, 5, 5, ...Array.from({ length: 26 }, () => 9)]
  for (const [id, timestamp] of timestamps.entries()) state.update(id, 0, 0, id, 0, timestamp)
  t.same([...timestamps.keys()].filter(id => !state.hasSequence(id)), [1, 2, 3])
})

t.test('a gap lets only those producers skip sequences whose later batches it may have replaced', async t => {
  const state = new ProducerState()
  for (const id of [0, 1]) state.update(id, 0, 0, 10 * id, 4, 1)
  state.passGap(20, 0)
  t.same([[0, 9], [0, 4], [1, 9]].map(([id, sequence]) => state.check(id!, 0, sequence!, 0).kind), [
    'next',
    'out-of-order',
    'out-of-order'
  ])
})

t.test('a truncation lets a producer continue anywhere only if its earlier batches are unknown', async t => {
  const state = new ProducerState()
  state.update(1, 0, 0, 0, 0, 1)
  state.update(1, 1, 0, 1, 0, 1)
  state.update(2, 0, 0, 2, 0, 1)
  for (let sequence = 1; sequence < 7; sequence++) state.update(2, 0, sequence, 2 + sequence, 0, 1)
  const copy = new ProducerState()
  copy.restore(state.snapshot())
  copy.truncate(4)
  t.same([copy.check(2, 0, 2, 0).kind, copy.check(2, 0, 3, 0).kind], ['next', 'out-of-order'])
  t.equal(copy.check(0, 0, 3, 0).kind, 'out-of-order', 'no producer was forgotten')
  state.end(3, { number: 1, epoch: 0, coordinatorTerm: 1, offset: 9 }, 1, 0)
  state.update(3, 0, 5, 10, 0, 1)
  state.truncate(10)
  t.equal(state.check(3, 0, 5, 0).kind, 'next', 'only its marker is left')
})
