/** Administrative calls against scripted brokers that elect a controller. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { RingMQ } from '../../../src/index.ts'
import { leaderResponse, serveApis, topicId } from '../kit.ts'

const outcome = (errorCode: number, errorMessage: string | null = null) => ({ errorCode, errorMessage })
const done = outcome(ErrorCode.NONE)
const exists = outcome(ErrorCode.TOPIC_ALREADY_EXISTS)
const notFound = outcome(ErrorCode.RESOURCE_NOT_FOUND)
// These are the texts of released brokers.
const refused = outcome(ErrorCode.NOT_CONTROLLER, 'no active controller is known at this moment; a majority of the…')
const inDoubt = outcome(ErrorCode.NOT_CONTROLLER, 'the controller was replaced before this was known to be durable')
const name = 'orders'

/** The changes get these outcomes in turn, and then the last one for ever. */
async function open (t: Test, outcomes: Array<typeof done | 'end'>, timeoutMs = 120_000) {
  const requests: any[] = []
  const address = await serveApis(t, (api, request): 'end' | object => {
    const usual = leaderResponse(api, address, () => 0)
    if (usual !== undefined) return { ...usual, brokers: [1, 2].map(nodeId => ({ nodeId, ...address })) }
    const next = outcomes[requests.push(request) - 1] ?? outcomes.at(-1)!
    if (next === 'end') return next
    const partitions = [{ ...next, index: 0, lowWatermark: 1 }]
    const entries = [{ ...next, name, user: name, topicId, partitions, matchingAcls: [] }]
    return { ...next, topics: entries, results: entries, silences: [] }
  })
  const client = new RingMQ({ brokers: `${address.host}:${address.port}`, timeout: timeoutMs })
  t.teardown(async () => await client.close())
  return { admin: client.admin(), requests }
}

t.test('a creation is repeated until a controller decides', async t => {
  const { admin } = await open(t, ['end', inDoubt, refused, done])
  await t.resolves(admin.createTopic({ name }))
})

t.test('a topic exists already only if no earlier attempt can have created it', async t => {
  const { admin } = await open(t, [refused, exists, inDoubt, refused, exists, 'end', exists])
  await t.rejects(admin.createTopic({ name }), { code: 'TOPIC_ALREADY_EXISTS' })
  await t.rejects(admin.createTopic({ name }), { code: 'NOT_CONTROLLER', canRetry: true, message: /was replaced/ })
  await t.rejects(admin.createTopic({ name }), { code: 'ENDED', canRetry: true })
})

t.test('a deletion that may have taken effect is repeated by id', async t => {
  const { admin, requests } = await open(t, [refused, inDoubt, outcome(ErrorCode.UNKNOWN_TOPIC_ID)])
  await admin.deleteTopic(name)
  t.has(requests.map(({ topics }) => topics[0]), [{ name }, { name }, { name: null, topicId }])
})

t.test('partitions that an earlier attempt may have added are no error', async t => {
  const invalid = outcome(ErrorCode.INVALID_PARTITIONS)
  const { admin } = await open(t, [inDoubt, invalid, inDoubt, invalid, refused, invalid])
  await t.resolves(admin.addPartitions(name, 1, { force: true }))
  await t.rejects(admin.addPartitions(name, 2, { force: true }), { code: 'INVALID_PARTITIONS' })
  await t.rejects(admin.addPartitions(name, 1, { force: true }), { code: 'INVALID_PARTITIONS' })
})

t.test('deleteSilence finds nothing only if no earlier attempt can have deleted it', async t => {
  await t.resolves((await open(t, [inDoubt, notFound])).admin.deleteSilence(name))
  await t.rejects((await open(t, [refused, notFound])).admin.deleteSilence(name), { code: 'RESOURCE_NOT_FOUND' })
})

t.test('deleteUser repeats each step, and misses no credential that an earlier attempt may have deleted', async t => {
  const [listing, grants, credentials] = [[done], [inDoubt, done], [inDoubt, notFound]]
  await t.resolves((await open(t, [...listing, ...grants, ...credentials])).admin.deleteUser(name))
  await t.rejects((await open(t, listing)).admin.deleteUser('other'), { code: 'RESOURCE_NOT_FOUND' })
})

t.test('a deletion of records outlasts its leader', async t => {
  const { admin } = await open(t, ['end', 'end', done])
  t.strictSame(await admin.deleteRecords(name, { 0: 1 }), { 0: 1 })
})

t.test('brokers that close every connection are asked twice', async t => {
  const { admin, requests } = await open(t, ['end'])
  await t.rejects(admin.createTopic({ name }), { code: 'ENDED' })
  t.equal(requests.length, 2)
})

t.test('a lost majority ends the call with its cause', async t => {
  const { admin } = await open(t, [refused], 2000)
  await t.rejects(admin.createTopic({ name }), { code: 'NOT_CONTROLLER', message: /majority/ })
})
