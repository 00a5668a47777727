/** Transactions whose markers are lost: chosen sequences, and random ones against the true outcomes. */
import assert from 'node:assert/strict'
import t from 'tap'
import { OutcomeSearch, outcomesMax } from '../../../src/backup/outcomes/outcome-search.ts'
import fc from '../../support/properties.ts'
import { type Damage, History } from './history.ts'

/** Returns the committed values, and then each loss of a transaction as `PARTITION@OFFSET?`. */
async function recover (history: History, damage: Damage): Promise<string> {
  const { values, losses } = await history.recover(damage)
  return [...values, ...losses.map(({ partition, offsets }) => `${partition}@${offsets!.start}?`)].join(' ')
}

t.test('a kill splits the markers of a commit that follows an abort or a commit, or raises the epoch', async t => {
  const killed = (raisesEpoch: boolean, isEarlierCommitted: boolean): History => {
    const history = new History()
    history.producer(raisesEpoch).send('a', 0).end(isEarlierCommitted).send('b', 0, 1).end(true).mark([0])
    return history
  }
  t.equal(await recover(killed(false, false), { source: 'single' }), 'b b', 'a single broker cannot lag')
  t.equal(await recover(killed(false, false), { source: 'cluster' }), 'b 1@0?', 'a survivor can')
  t.equal(await recover(killed(false, true), { source: 'cluster' }), 'a b b', 'all candidates are committed')
  t.equal(await recover(killed(true, false), { source: 'cluster', coordinatorLag: 99 }), 'b b', 'the epoch tells')
})

t.test('a hole swallows a commit, and an abort whose producer commits its next transaction', async t => {
  const history = new History()
  const [anna, ben] = [history.producer().send('aborted', 0), history.producer().send('committed', 0)]
  anna.end(false).mark()
  ben.end(true).mark()
  anna.send('later', 0).end(true).mark()
  t.equal(await recover(history, { source: 'cut', lost: [[2, 3]] }), 'committed later 0@0?')
  t.equal(await recover(history, { source: 'released', lost: [[2, 3]] }), 'later 0@0? 0@1?')
})

t.test("another partition's marker saves a commit from the producer's next abort", async t => {
  const history = new History()
  history.producer(true).send('a', 0, 1).end(true).send('b', 0).end(false).mark()
  t.equal(await recover(history, { source: 'cut', lost: [[1]] }), 'a a')
  t.equal(await recover(history, { source: 'cut', lost: [[1], [1]] }), '0@0? 1@0?')
})

t.test('a hole within a transaction costs only its own offsets', async t => {
  const history = new History()
  history.producer().send('a', 0).send('b', 0).send('c', 0).end(true).mark()
  t.equal(await recover(history, { source: 'cluster', lost: [[1]], coordinatorLag: 99 }), 'a c')
})

t.test('a committed transaction that borders on a hole is named, but no other', async t => {
  const history = new History()
  history.producer().send('before', 0).end(true).mark()
  const aborted = history.producer().send('aborted', 0)
  history.producer().send('a', 0, 1).send('b', 0).end(true).mark().send('after', 0).end(true).mark()
  aborted.end(false).mark()
  for (const [lost, offsets] of [[[3], '4'], [[4], '3, 5'], [[3, 4], '5']] as const) {
    const { parts } = await history.recover({ source: 'cut', lost: [lost] })
    t.same(parts.flatMap(({ text }) => /"(.*)".*: (.*)/.exec(text)?.slice(1) ?? []), ['teller-3', offsets])
  }
})

t.test('a committed transaction that lies wholly in a hole is named by its other parts', async t => {
  const history = new History()
  const anna = history.producer().send('before', 0, 1).end(true).send('lost', 0, 1).end(true).mark()
  anna.send('aborted', 0, 1).end(false).mark()
  history.producer().send('only', 0, 2).end(true).mark()
  anna.send('after', 0, 1).end(true).send('elsewhere', 1).end(true).mark()
  const { parts } = await history.recover({ source: 'cut', lost: [[2, 3, 4, 5, 6, 7]] })
  t.same(parts.flatMap(({ text }) => /"(.*)" has committed in (.*)/.exec(text)?.slice(1) ?? []), [
    ...['teller-1', 'ledger partition 1 (offsets 2 to 3)'],
    ...['teller-2', 'ledger partition 2 (offsets 0 to 1)']
  ])
})

t.test('a hole that is too small for its markers', async t => {
  const history = new History()
  const producers = [1, 2].map(() => history.producer().send('aborted', 1).end(false).send('before', 0))
  producers[0]!.send('lost', 0)
  for (const producer of producers) producer.send('after', 0).end(true).mark()
  t.match(await history.recover({ source: 'cut', lost: [[2]] }), {
    values: ['after', 'after'],
    losses: [{ text: /0 to 0 are aborted/ }, { text: /"teller-2", which is possibly split.* 1 to 1 are left out/ }]
  })
})

t.test("a group's offsets follow their transaction", async t => {
  const history = new History()
  for (const [partition, group] of ['committed', 'aborted', 'unknown'].entries()) {
    history.producer().send('a', partition).sendOffset(group).end(group !== 'aborted').send('b', 0).end(true).mark()
  }
  const { offsetsOf, losses } = await history.recover({ source: 'cluster', lags: [0, 0, 2] })
  t.same([offsetsOf, losses.length], [[1], 1])
  t.match(losses[0], { topic: '__consumer_offsets', text: /"teller-3".*group "unknown" are discarded/ })
})

t.test("a marker overrules a deposed coordinator's decision", async t => {
  const history = new History()
  history.producer().send('a', 0, 1).end(false).mark([0])
  Object.assign(history.entries.at(-1)!, { isCommit: true })
  t.equal(await recover(history, { source: 'cluster' }), '')
})

t.test('markers prove nothing if they disagree or are too many', async t => {
  const marker = { producerId: 1, epoch: 0, isCommit: true, coordinatorTerm: 1 }
  const committed = (count: number): OutcomeSearch => {
    const search = new OutcomeSearch(marker, 1, count)
    for (let number = 1; number <= count; number++) search.addMarker({ ...marker, number }, 0)
    return search
  }
  t.same([committed(outcomesMax).isCommit, committed(outcomesMax + 1).isCommit], [true, undefined])
  const contradicted = committed(1)
  for (const isCommit of [false, true]) contradicted.addMarker({ ...marker, number: 1, isCommit }, 0)
  t.equal(contradicted.isCommit, undefined)
})

t.test('no aborted message appears, and every missing committed one is listed', async t => {
  const verbs = ['send', 'send', 'send', 'commit', 'commit', 'abort', 'mark', 'time out', 'restart'] as const
  const steps = fc.array(fc.tuple(fc.nat(2), fc.constantFrom(...verbs), fc.nat(2)), { maxLength: 80 })
  const lag = fc.oneof(fc.constant(0), fc.nat(12))
  const damages = fc.record({
    source: fc.constantFrom('cut', 'single', 'cluster'),
    lost: fc.array(fc.array(fc.nat(15), { maxLength: 6 }), { maxLength: 3 }),
    lags: fc.array(lag, { maxLength: 3 }),
    coordinatorLag: lag
  })
  const property = fc.asyncProperty(steps, damages, async (steps, damage) => {
    const history = new History()
    const producers = [history.producer(), history.producer(), history.producer(true)]
    for (const [index, [who, verb, partition]] of steps.entries()) {
      const producer = producers[who]!
      if (verb === 'send') producer.send(String(index), partition)
      else if (verb === 'mark') producer.mark([partition])
      else if (verb === 'restart') producer.restart()
      else if (verb === 'time out') producer.end(false, true)
      else producer.end(verb === 'commit')
    }
    const [{ values, losses }, whole] = [await history.recover(damage), await history.recover({ source: 'single' })]
    assert.deepEqual(whole.losses, [])
    for (const { producerId, value, partition, offset, transaction: { isCommit = false } } of history.messages) {
      const isLost = damage.lost[partition]?.includes(offset) === true ||
        offset >= history.logs[partition]!.length - (damage.lags[partition] ?? 0)
      const isListed = losses.some(({ offsets, ...loss }) =>
        parseInt(/\d+/.exec(loss.text)![0]) === producerId && loss.partition === partition &&
        offsets!.start <= offset && offset < offsets!.end
      )
      assert.equal(values.includes(value), isCommit && !isLost && !isListed, `message ${value}`)
      assert.equal(whole.values.includes(value), isCommit)
    }
  })
  await t.resolves(fc.assert(property, { numRuns: 200 }))
})
