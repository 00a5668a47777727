/** Markers are sent until every participant has confirmed them. A participant that does not reply delays no other. */
import t from 'tap'
import { seededRandom } from '../../../../src/base/prng.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { Reply } from '../../../../src/runtime/actor.ts'
import { testSeeds } from '../../../support/seeds.ts'
import { parts, TransactionKit, written } from './transaction-kit.ts'

const rejection = (...errorCodes: number[]): Omit<Reply, 'correlation'> =>
  ({ kind: 'markers-written', errorCodes }) as Omit<Reply, 'correlation'>
const lost: Omit<Reply, 'correlation'> = { kind: 'undeliverable', reason: 'expired' } as Omit<Reply, 'correlation'>

/** Ends a transaction of each producer within one turn. */
function endAll (kit: TransactionKit, ids: readonly string[], topic: string, ...partitions: number[]): void {
  const producers = ids.map(transactionalId => ({ transactionalId, ...kit.begin(transactionalId) }))
  for (const producer of producers) kit.join(producer, { ...producer, topics: parts(topic, ...partitions) })
  kit.commits = false
  for (const producer of producers) kit.sendEnd(producer, producer)
  kit.commits = true
  kit.commitAll()
}

t.test('markers of one turn for one participant are one question', t => {
  const kit = new TransactionKit()
  kit.participant = undefined
  endAll(kit, ['t', 'u', 'v'], 'a', 0, 1)
  t.same(kit.requests.map(({ to, markers }) => [to, markers.length]), [['a-0', 3], ['a-1', 3]])
  t.equal(new Set(kit.requests[0]!.markers.map(({ producerId }) => producerId)).size, 3)
  t.equal(kit.requests[0]!.markers[0]!.coordinatorTerm, 1)
  t.end()
})

t.test('a participant that refuses is asked again after a pause, without end', t => {
  const kit = new TransactionKit()
  kit.participant = undefined
  endAll(kit, ['t', 'u'], 'a', 0)
  kit.reply(kit.requests[0]!, rejection(ErrorCode.NONE, ErrorCode.NOT_LEADER_OR_FOLLOWER))
  t.equal(kit.state('t'), 'CompleteCommit')
  t.equal(kit.state('u'), 'PrepareCommit')
  for (const pauseMs of [50, 100, 200, 400, 800, 1000, 1000]) {
    kit.advance(pauseMs - 1)
    t.equal(kit.requests.length, 0)
    kit.advance(1)
    t.equal(kit.requests[0]!.markers.length, 1)
    kit.reply(kit.requests[0]!, lost)
  }
  kit.advance(1000)
  kit.reply(kit.requests[0]!)
  t.equal(kit.state('u'), 'CompleteCommit')
  t.end()
})

t.test('a topic that is gone has nothing to end', t => {
  const kit = new TransactionKit()
  kit.participant = to =>
    to.startsWith('gone') ? { kind: 'topic-unknown' } as Omit<Reply, 'correlation'> : written(to, [{} as never])
  const producer = kit.begin()
  kit.join(producer, { topics: [...parts('a', 0), ...parts('gone', 0, 1)] })
  kit.end(producer)
  t.equal(kit.state(), 'CompleteCommit')
  t.end()
})

t.test('many participants: so many questions are under way, and answers free the next', t => {
  const kit = new TransactionKit({ limits: { requestsMax: 10 } })
  kit.participant = undefined
  endAll(kit, ['t'], 'a', ...Array.from({ length: 35 }, (_, index) => index))
  for (let left = 35; left > 0; left--) {
    t.equal(kit.requests.length, Math.min(left, 10))
    t.equal(kit.state(), 'PrepareCommit')
    kit.reply(kit.requests[0]!)
  }
  t.equal(kit.state(), 'CompleteCommit')
  t.equal(new Set(kit.sent).size, 35)
  t.end()
})

t.test('a participant has a bound of its own, and so has a question', t => {
  const kit = new TransactionKit({ limits: { participantRequestsMax: 2, markersMax: 3 } })
  kit.participant = undefined
  endAll(kit, Array.from({ length: 10 }, (_, index) => `t${index}`), 'a', 0)
  t.same(kit.requests.map(({ markers }) => markers.length), [3, 3])
  kit.reply(kit.requests[0]!)
  kit.reply(kit.requests[0]!)
  t.same(kit.requests.map(({ markers }) => markers.length), [3, 1])
  t.end()
})

t.test('participants that do not answer leave room for all others', t => {
  const kit = new TransactionKit({ limits: { requestsMax: 8, retriesMax: 2 } })
  kit.participant = undefined
  endAll(kit, ['t'], 'dead', 0, 1, 2, 3, 4, 5, 6, 7)
  for (const request of kit.requests) kit.reply(request, lost)
  kit.advance(50)
  t.equal(kit.requests.length, 2, 'of all that are asked again')
  endAll(kit, ['u'], 'a', 0, 1, 2, 3, 4, 5, 6)
  t.equal(kit.requests.length, 8)
  for (const request of kit.requests.slice(2)) kit.reply(request)
  kit.reply(kit.requests[2]!)
  t.equal(kit.state('u'), 'CompleteCommit')
  const requested = new Set<string>()
  for (let i = 0; i < 200; i++) {
    for (const request of kit.requests) {
      requested.add(request.to)
      kit.reply(request, lost)
    }
    t.ok(kit.requests.length <= 2)
    kit.advance(50)
  }
  t.equal(requested.size, 8, 'each has its turn')
  for (let i = 0; i < 100 && kit.state('t') !== 'CompleteCommit'; i++) {
    for (const request of kit.requests) kit.reply(request)
    kit.advance(50)
  }
  t.equal(kit.state('t'), 'CompleteCommit')
  t.end()
})

t.test('nobody waits for an entry that says that a transaction has ended everywhere', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  for (let i = 0; i < 5; i++) {
    kit.join(producer)
    kit.end(producer)
  }
  const count = (): number => kit.log.entries.filter(({ kind }) => kind === 'ended').length
  t.equal(count(), 0)
  kit.advance(999)
  t.equal(count(), 0)
  kit.advance(1000)
  t.equal(count(), 1)
  t.equal(kit.log.table.byId.get('t')!.phase, 'ended')
  kit.advance(10_000)
  t.equal(count(), 1)
  t.end()
})

t.test('all transactions end within the bounds, however participants reply', async t => {
  for (const seed of testSeeds(10)) {
    const random = seededRandom(seed)
    const roll = (sides: number): number => random.uint32() % sides
    const limits = {
      requestsMax: 2 + roll(4),
      participantRequestsMax: 1 + roll(2),
      retriesMax: 2,
      markersMax: 1 + roll(2)
    }
    const kit = new TransactionKit({ limits })
    kit.participant = undefined
    const ids = Array.from({ length: 12 }, (_, index) => `t${index}`)
    for (let step = 0; step < 200; step++) {
      if (step < ids.length) endAll(kit, [ids[step]!], 'a', roll(2), 2 + roll(3))
      const request = kit.requests[roll(kit.requests.length + 1)]
      if (request === undefined) kit.advance(step < 50 ? 40 : 1000)
      else kit.reply(request, step < 50 && roll(2) === 0 ? lost : undefined)
    }
    t.same(ids.filter(id => kit.state(id) !== 'CompleteCommit'), [], `seed ${seed}`)
  }
})
