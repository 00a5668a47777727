// own process: it changes the modules that the process loads
/** The invariants about transactions, each shown what must not be. */
import t from 'tap'
import { PartitionState } from '../../src/actors/partition/partition-state.ts'
import { encode } from '../../src/base/encoding/msgpack.ts'
import type { Log } from '../../src/storage/log/log.ts'
import { stamp } from '../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { markerBatch } from '../../src/protocol/record/transaction-marker.ts'
import { History } from '../system/cluster/history.ts'
import { CommittedLedger } from './clients/committed-ledger.ts'
import { GroupView, ReplicaView, type Entry, type Moving } from './group-view.ts'
import type { Invariant } from './invariant.ts'
import { invariants } from './invariants.ts'
import { plainPromises } from './plain-promises.ts'
import type { Transaction } from './transaction-observations.ts'
import { Violation, World } from './world.ts'

class Stage {
  readonly said: string[] = []
  readonly #invariants = invariants(name => this.said.push(name), plainPromises)

  tell (...tells: Array<(invariant: Invariant) => void>): string[] {
    for (const tell of tells) for (const invariant of this.#invariants) tell(invariant)
    return this.said.splice(0)
  }
}

const transaction = (fate: Transaction['fate'] = 'open'): Transaction => ({ number: 1, who: 'a', fate })

t.test('committed readers see what is not committed', async t => {
  const read = (one: Transaction) => (invariant: Invariant) => {
    invariant.transactionRead?.(one)
  }
  const decided = (one: Transaction, isCommit: boolean) => (invariant: Invariant) => {
    invariant.transactionDecided?.(one, isCommit)
  }
  t.same(new Stage().tell(read(transaction('asked')), read(transaction('committed'))), [])
  t.same(new Stage().tell(read(transaction())), ['AbortedNeverRead'])
  t.same(new Stage().tell(read(transaction('aborted'))), ['AbortedNeverRead'])
  const requested = transaction('asked')
  t.same(
    new Stage().tell(read(requested), decided(requested, false)),
    ['AbortedNeverRead'],
    'it was read, and is said to be aborted then'
  )
  t.same(
    new Stage().tell(decided(transaction('aborted'), true)),
    ['AbortedNeverRead'],
    'its producer had lost its identity'
  )
})

t.test('an identity of two instances', async t => {
  const given = (who: string, epoch: number, place = 'x') => (invariant: Invariant) => {
    invariant.identityGiven?.({ place, producerId: 7, epoch, who })
  }
  const stage = new Stage()
  t.same(stage.tell(given('a', 0), given('a', 0), given('b', 1), given('c', 0, 'another cluster')), [])
  t.same(stage.tell(given('b', 0)), ['IdentityGivenOnce'])
})

t.test('a producer that is stopped for nothing', async t => {
  const stopped = (reason: 'replaced' | 'late' | undefined) => (invariant: Invariant) => {
    invariant.producerStopped?.({ who: 'a', errorCode: 90, reason })
  }
  t.same(new Stage().tell(stopped('replaced'), stopped('late')), [])
  t.same(new Stage().tell(stopped(undefined)), ['StoppedForReason'])
})

t.test('a stable end that falls', async t => {
  const seen = (term: number, lastStableOffset: number) => (invariant: Invariant) => {
    invariant.lastStableOffsetSeen?.({ reader: 'a', place: 'p', term, lastStableOffset })
  }
  const stage = new Stage()
  t.same(stage.tell(seen(1, 5), seen(1, 6), seen(2, 3)), [], 'another leader may know less')
  t.same(stage.tell(seen(2, 2)), ['LastStableOffsetNeverFalls'])
})

interface Written {
  readonly bytes: Uint8Array
  readonly entry: Entry
}

function batch (base: number, producerEpoch = 0): Written {
  const bytes = buildBatch({
    records: [{ value: 'x' }],
    timestamp: 1,
    attributes: 0x10,
    producerId: 7,
    producerEpoch,
    baseSequence: base
  })
  return written(bytes, base, { producerEpoch })
}

function marker (base: number, number: number, epoch = 0, isCommit = false): Written {
  const one = { producerId: 7, epoch, number, isCommit, coordinatorTerm: 1 }
  return written(markerBatch(one, 1), base, { producerEpoch: epoch, marker: one, control: true })
}

function written (bytes: Uint8Array, base: number, more: Partial<Entry>): Written {
  stamp(bytes, 0, base, 1)
  return {
    bytes,
    entry: {
      base,
      end: base + 1,
      term: 1,
      crc: base,
      control: false,
      producerId: 7,
      producerEpoch: 0,
      baseSequence: base,
      bytes: 100,
      isTransactional: true,
      ...more
    }
  }
}

t.test('markers that come twice, and batches that come late', async t => {
  const said = (...log: Written[]): string[] => {
    const group = new GroupView('g')
    group.committed.push(...log.map(({ entry }) => entry))
    const view = {
      entries: [],
      highWatermark: 0,
      logEnd: 0,
      role: 'follower',
      term: 1,
      log: { logStartOffset: 0 }
    } as unknown as ReplicaView
    return new Stage().tell(invariant => invariant.moved?.(group, view, view as Moving)).filter(name =>
      name === 'OneMarkerPerNumber'
    )
  }
  t.same(said(batch(0), marker(1, 1), batch(2), marker(3, 3)), [])
  t.same(said(batch(0), marker(1, 1), batch(2), marker(3, 1)), ['OneMarkerPerNumber'])
  t.same(said(batch(0), marker(1, 2), marker(2, 1)), ['OneMarkerPerNumber'])
  t.same(said(batch(0), marker(1, 1, 1), batch(2, 0)), ['OneMarkerPerNumber'])
})

t.test('a replica that knows other transactions than its log has', async t => {
  const log = [batch(0), marker(1, 1), batch(2), marker(3, 2, 0, true), batch(4)]
  const said = (known: readonly Written[], settledEnd = 5): string[] => {
    const state = new PartitionState()
    for (const { bytes } of known) state.apply(bytes)
    state.transactions?.settle(settledEnd)
    const group = new GroupView('g')
    const view = new ReplicaView(
      group,
      1,
      { logStartOffset: 0, firstOffset: -1, durableEndOffset: 5 } as unknown as Log
    )
    for (const { entry } of log) view.add(entry)
    return new Stage().tell(invariant => invariant.stateSeen?.(group, view, encode(['group-1', [], state.snapshot()])))
  }
  t.same([...said(log), ...said(log, 1)], [])
  t.same(said([]), ['SameTransactions'])
  t.same(said(log.slice(0, 4)), ['SameTransactions'], 'one is open')
  t.same(said(log.slice(2)), ['SameTransactions'], 'one was aborted')
  t.same(said([...log.slice(0, 3), log[4]!]), ['SameTransactions'], 'one has ended')
})

t.test('a transaction of which there is a part', async t => {
  const problem = (fate: Transaction['fate'], seen: readonly number[]): string | undefined => {
    const all = new History()
    const keys = [all.addKey('p/0'), all.addKey('p/1')]
    const world = new World(1)
    const ledger = new CommittedLedger(world, {
      all,
      keys,
      tell: () => {},
      isDeposed: () => false,
      onAcknowledged: () => {}
    })
    const one = ledger.begin('a')
    for (const key of keys) {
      all.sends.push({ producer: one.number, key, first: key, count: 1, start: 1, end: 2, outcome: 'ok', offset: 0 })
    }
    one.fate = fate
    const process = ledger.history.addProcess()
    ledger.history.lastReaders.add(process)
    for (const key of seen) ledger.poll({ process, key, start: 3, end: 4, offsets: [0], values: [key] })
    ledger.finish()
    try {
      world.run(0)
    } catch (error) {
      return (error as Violation).invariant
    }
    return undefined
  }
  t.same(
    [problem('committed', [0, 1]), problem('aborted', []), problem('asked', []), problem('asked', [0, 1])],
    [undefined, undefined, undefined, undefined]
  )
  t.same(
    [problem('committed', []), problem('committed', [1]), problem('asked', [0]), problem('aborted', [0, 1])],
    Array(4).fill('AllOrNothing')
  )
})
