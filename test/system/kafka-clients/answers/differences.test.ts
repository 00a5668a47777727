/** How two answers are compared, and that the page's table can be read. */
import t from 'tap'
import { rules } from '../../../../src/net/kafka/rights/rules.ts'
import { routedApis } from '../../../../src/net/kafka/routes.ts'
import { type ApiName, apis } from '../../../../src/protocol/apis.ts'
import { kafkaCases } from '../../../security/rights/kafka-cases.ts'
import { differencesOf, merged } from './differences.ts'
import { flatten, type Run } from './flatten.ts'
import { knownDifferences } from './known-differences.ts'
import { probes } from './probes.ts'

const run: Run = {
  words: new Map([['a'.repeat(32), 't']]),
  topic: 'answers-1',
  version: 3,
  epoch: 1,
  nowMs: 1_800_000_000_000
}
const partition = (index: number, errorCode = 0): object => ({ index, errorCode, leaderEpoch: 1 })

t.test('what differs from run to run is left out', t => {
  const response = {
    throttleTimeMs: 7,
    errorMessage: 'sorry',
    at: run.nowMs + 5,
    topics: [{ name: 'answers-1-made-3', topicId: 'a'.repeat(32), partitions: [partition(0)] }]
  }
  t.same(
    [...flatten(response, run)],
    [
      ['errorMessage', '<text>'],
      ['at', '<now>'],
      ['topics[]', 't-made-VERSION'],
      ['topics[t-made-VERSION].name', 't-made-VERSION'],
      ['topics[t-made-VERSION].topicId', 't'],
      ['topics[t-made-VERSION].partitions[]', '0'],
      ['topics[t-made-VERSION].partitions[0].index', '0'],
      ['topics[t-made-VERSION].partitions[0].errorCode', '0'],
      ['topics[t-made-VERSION].partitions[0].leaderEpoch', 'epoch+0']
    ]
  )
  t.end()
})

t.test('one line for what is the same in many versions, and for an element that only one answer has', t => {
  const compare = (version: number): ReturnType<typeof differencesOf> =>
    differencesOf(
      flatten({ partitions: [partition(0, 3), partition(1)] }, run),
      flatten({ partitions: [partition(0)] }, run),
      version
    )
  t.same(merged([...compare(4), ...compare(5)]), [
    { path: 'partitions[]', versions: '4–5', kafka: 'also 1', ringmq: 'also nothing' },
    { path: 'partitions[0].errorCode', versions: '4–5', kafka: '3', ringmq: '0' }
  ])
  t.same(differencesOf(new Map([['', 'closed']]), flatten({ errorCode: 0 }, run), 1), [{
    path: 'answer',
    version: 1,
    kafka: 'closed',
    ringmq: 'there'
  }])
  t.end()
})

t.test('each API that RingMQ shares with Kafka is asked', t => {
  const requested = new Set(probes.map(({ api }) => api))
  t.same(routedApis.filter(name => apis[name].key < 10_000 && !requested.has(name)), [])
  const tried = new Set(kafkaCases.map(({ api }) => api))
  t.same(
    Object.keys(rules).filter(name => apis[name as ApiName].key < 10_000 && !tried.has(name as ApiName)),
    [],
    'with ACLs'
  )
  t.end()
})

t.test('each row of docs/reference/protocol.md is about a question that is asked', t => {
  for (const [mark, asked] of [['differences', probes], ['differences with rights', kafkaCases]] as const) {
    const known = knownDifferences(mark)
    t.ok(known.length > 5)
    for (const { api, title } of known) {
      t.ok(asked.some(probe => probe.api === api && (title === '' || probe.title === title)), `${api}, ${title}`)
    }
  }
  t.end()
})
