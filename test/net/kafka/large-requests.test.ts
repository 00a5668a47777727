/** What a request may weigh, and how many large requests and lookups a client may have in flight. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { weightLimits } from '../../../src/broker/reactor/thread-budgets.ts'
import { until } from '../../support/until.ts'
import { type AnyMessage, groupsId, NetworkKit } from '../network-kit.ts'

const mib = 2 ** 20
const names = (count: number, chars = 8, pad = 'x'): string[] =>
  Array.from({ length: count }, (_, i) => String(i).padStart(chars, pad))

/** Opens a broker whose coordinator holds each DescribeGroups until the test calls `answer`. */
async function open (t: Test, requestMax = mib) {
  const asked: AnyMessage[] = []
  const kit = await NetworkKit.open(t, {
    network: { weights: { requestMax, userMax: 1.25 * requestMax } },
    groups: (message, out) => {
      if (message.kind === 'list-groups') {
        out.tell(message.replyTo, { kind: 'groups-listed', correlation: message.correlation, groups: [] } as AnyMessage)
      }
      if (message.kind !== 'answer') asked.push(message)
      else {
        const { replyTo, correlation } = asked[message.which]!
        out.tell(replyTo, { kind: 'groups-described', correlation, groups: [] } as AnyMessage)
      }
    }
  })
  const answer = (which: number): void => kit.system.tell(groupsId, { kind: 'answer', which } as AnyMessage)
  return { kit, asked, answer }
}

/** Returns once the broker has handled what other clients have sent, or has left it waiting. */
async function settle (t: Test, kit: NetworkKit): Promise<void> {
  const other = await kit.connect(t)
  for (let i = 0; i < 20; i++) await other.call(apis.metadata, 12, { topics: [] })
}

t.test('a request whose lists and names weigh too much closes its connection', async t => {
  const { kit } = await open(t)
  const isServed = async (topics: string[]): Promise<boolean> => {
    const request = { topics: topics.map(name => ({ name })), allowAutoTopicCreation: false }
    return await (await kit.connect(t)).call(apis.metadata, 9, request).then(() => true, () => false)
  }
  t.same([await isServed(names(7000)), await isServed(names(8000))], [true, false], 'many')
  t.same([await isServed(names(60, 16_000)), await isServed(names(60, 17_000))], [true, false], 'with equal hashes')
  t.same([await isServed(names(900, 900)), await isServed(names(900, 300, '€'))], [true, false], 'in wide strings')
  t.equal(kit.metrics.at(metrics.malformedFrames), 3)
})

t.test('a put of 10,000 jobs with the longest names is read under the lowest limit', async t => {
  const { kit } = await open(t, weightLimits({ threads: 1, memoryBytes: 512 * mib }).requestMax)
  const [name, id] = ['n'.repeat(200), 'i'.repeat(255)]
  const job = { tube: name, key: name, ownId: id, debounceId: id, trace: 't'.repeat(55), priority: 0, ttrMs: 1000 }
  const jobs = new Array(10_000).fill({ ...job, body: new Uint8Array(1) })
  await t.resolves((await kit.connect(t)).call(apis.jobPut, 1, { jobs }))
})

t.test('the limit follows the memory', async t => {
  const limitIn = (mibs: number): number => weightLimits({ threads: 3, memoryBytes: mibs * mib }).requestMax / mib
  t.same([256, 512, 1024, 2048, 65_536].map(limitIn), [4, 4, 12, 24, 24])
})

t.test("a user's large requests take turns, while its small ones are served", async t => {
  const { kit, asked, answer } = await open(t)
  const clients = [await kit.connect(t), await kit.connect(t), await kit.connect(t)]
  const describe = async (index: number) => await clients[index]!.call(apis.describeGroups, 5, { groups: names(6000) })
  const first = describe(0)
  await until(() => asked.length === 1)
  const second = t.rejects(describe(1), /closed/)
  await settle(t, kit)
  t.equal(asked.length, 1)
  answer(0)
  t.equal((await first).groups.length, 6000)
  await until(() => asked.length === 2)
  const third = describe(2)
  await settle(t, kit)
  t.equal(asked.length, 2)
  clients[1]!.close()
  await second
  await until(() => asked.length === 3, 'a closed connection gives up its turn')
  answer(2)
  t.equal((await third).groups.length, 6000)
})

t.test("a user's long polls over many partitions are served beside its other large requests", async t => {
  const { kit, asked, answer } = await open(t)
  const held = (await kit.connect(t)).call(apis.describeGroups, 5, { groups: names(7500) })
  const other = (await kit.connect(t)).call(apis.describeGroups, 5, { groups: names(2000) })
  await until(() => asked.length === 2)
  const partitions = Array.from({ length: 1500 }, (_, index) => ({ index, fetchOffset: 0, partitionMaxBytes: 1000 }))
  const poll = { maxWaitMs: 500, minBytes: 1, maxBytes: 1000, topics: [{ name: 'unknown', partitions }] }
  t.equal((await (await kit.connect(t)).call(apis.fetch, 11, poll)).topics[0]!.partitions.length, 1500)
  for (const which of [0, 1]) answer(which)
  await Promise.all([held, other])
})

t.test('a connection has at most four lookups of one API in flight', async t => {
  const { kit, asked, answer } = await open(t)
  const client = await kit.connect(t)
  const calls = Array.from({ length: 6 }, async () => await client.call(apis.describeGroups, 5, { groups: ['g'] }))
  await settle(t, kit)
  t.equal(asked.length, 4)
  for (let which = 0; which < 6; which++) {
    await until(() => asked.length > which)
    answer(which)
  }
  t.equal((await Promise.all(calls)).length, 6)
})

t.test('coordinators get a short filter of groups that matches the same', async t => {
  const { kit, asked } = await open(t)
  const statesFilter = [...names(1000), 'STABLE', 'stable', 'PreparingRebalance']
  const { errorCode } = await (await kit.connect(t)).call(apis.listGroups, 5, { statesFilter, typesFilter: ['Share'] })
  t.equal(errorCode, ErrorCode.NONE)
  t.same([asked[0]!.states, asked[0]!.types], [['unknown', 'stable', 'preparingrebalance'], ['share']])
})
