import t from 'tap'
import { AppendProblem } from '../../../src/protocol/domain/append-problem.ts'
import { Header } from '../../../src/storage/pending/header.ts'
import { HalfTerms, producerGroupOf } from '../../../src/storage/pending/half-terms.ts'

const now = 1_700_000_000_000

function header (name: string, value: string | null): Header {
  const bytes = Buffer.from(name + (value ?? ''))
  const nameBytes = Buffer.byteLength(name)
  return Object.assign(new Header(), {
    bytes,
    nameBytes,
    valueAt: nameBytes,
    valueBytes: value === null ? -1 : bytes.length - nameBytes
  })
}

function termsOf (...headers: ReadonlyArray<readonly [name: string, value: string | null]>): HalfTerms {
  const terms = new HalfTerms(30_000)
  terms.begin(now)
  for (const [name, value] of headers) terms.take(header(name, value), now)
  return terms
}

t.test('headers name the transaction, and when its group is asked', async t => {
  t.match(termsOf(['ringmq-transaction', 'shop/a/1 é']), {
    problem: AppendProblem.none,
    idempotencyKey: 'shop/a/1 é',
    dueMs: now + 30_000
  })
  t.match(termsOf(['ringmq-check-after-ms', '0'], ['ringmq-transaction', 'shop/1']), {
    problem: AppendProblem.none,
    dueMs: now
  })
  t.equal(producerGroupOf('shop/a/1'), 'shop')
  t.equal(new HalfTerms(0).take(header('ringmq-transactions', null), now), false, 'other headers stay')
})

t.test('a half message has no delay', async t => {
  for (const name of ['ringmq-delay-ms', 'ringmq-deliver-at']) {
    t.equal(termsOf(['ringmq-transaction', 'shop/1'], [name, '5']).problem, AppendProblem.halfDelayed)
  }
})

t.test('other values are refused', async t => {
  const ofTransaction = [null, '', 'shop', 'shop/', '/1', 'a b/1', `shop/${'x'.repeat(251)}`].map(value =>
    termsOf(['ringmq-transaction', value])
  )
  const ofTime = ['', '-1', '1.5', '86400001'].map(value =>
    termsOf(['ringmq-transaction', 'shop/1'], ['ringmq-check-after-ms', value])
  )
  for (const terms of [
    termsOf(),
    ...ofTransaction,
    ...ofTime,
    termsOf(['ringmq-transaction', 'a/1'], ['ringmq-transaction', 'a/1'])
  ]) t.equal(terms.problem, AppendProblem.halfMalformed)
  const terms = termsOf(['ringmq-transaction', 'shop'], ['ringmq-delay-ms', '5'])
  terms.begin(now)
  terms.take(header('ringmq-transaction', 'shop/1'), now)
  t.equal(terms.problem, AppendProblem.none, 'each message is looked at by itself')
})
