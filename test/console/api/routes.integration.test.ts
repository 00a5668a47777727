/** The routes of /api/v1, through one broker without security. */
import t from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { JobClient } from '../../../src/client/jobs/job-client.ts'
import { segmentOf } from '../../../src/console/api/schemas/endpoint.ts'
import { schedulePage, type Source } from '../../../src/console/api/survey/schedules.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { open, send } from '../http-kit.ts'
import { apiOf, okOf } from './kit.ts'

const dataDir = await temporaryFolder(t)
const broker = await openBroker(t, { dataDir, threads: 1, httpConsole: 'auto', monitorIntervalMs: 200 })
const api = apiOf(broker.address)
const ok = okOf(api)
const client = new RingMQ({ brokers: broker.address })
const cluster = new Cluster(clusterAt({ brokers: broker.address }))
t.teardown(async () => {
  cluster.close()
  await client.close()
})
const values = ({ items }: any): string[] => items.map(({ value }: any) => value.text)
const codes = ({ findings }: any): string[] => findings.map(({ code }: any) => code)
const nasty = '<img src=x>\u0000\n/../%ü'

t.test('GET creates nothing', async t => {
  for (const path of ['topics', 'groups', 'tubes', 'tubes/a/jobs', 'transactions', 'delayed', 'half', 'dead-letters']) {
    t.match(await ok(`GET /${path}`), { items: { length: 0 }, incomplete: { length: 0 } }, path)
  }
  const absent = [
    'topics/a',
    'topics/a/messages',
    'topics/a/delayed',
    'groups/a',
    'tubes/a',
    'jobs/1',
    'transactions/a'
  ]
  for (const path of absent) t.equal((await api(`GET /${path}`)).status, 404, path)
  await ok('GET /groups/a/settings')
  t.same(await cluster.topics(null), [])
})

t.test('schedules are set, listed and deleted', async t => {
  t.match([await ok('GET /schedules'), await ok('GET /tubes/a/schedules')], [{ total: 0 }, { total: 0 }])
  t.equal((await api('DELETE /tubes/a/schedules/a')).status, 404)
  t.same(await cluster.topics(null), [], 'that creates nothing')
  const [ofTopic, ofTube] = [`/topics/scheduled/schedules/${segmentOf(nasty)}`, '/tubes/scheduled/schedules/sweep']
  t.match(await ok(`PUT ${ofTopic}`, { every: '1s', value: { json: 1 }, headers: { a: 'b' } }), {
    name: nasty,
    partition: 0,
    tube: null,
    cron: null,
    everyMs: 1000
  })
  t.match(await ok(`PUT ${ofTube}`, { cron: '@yearly', timeZone: 'Asia/Tokyo', body: 'go' }), {
    topic: null,
    overlap: 'wait',
    catchesUpAfterPause: false,
    nextRuns: Array(3).fill({ localTime: /-01-01 00:00:00\+09:00$/ }),
    bytes: 2
  })
  t.match((await api(`PUT ${ofTube}`, { cron: '0 0 30 2 *' })).json, { status: 400, detail: /no next tick/ })
  t.match((await api('GET /timetable?cron=0+0+30+2+*')).json, { status: 400, detail: /no next tick/ })
  const { nextRuns } = (await ok('GET /tubes/scheduled/schedules')).items[0]
  t.same(await ok('GET /timetable?cron=@yearly&timeZone=Asia/Tokyo'), { nextRuns })
  await until(async () => (await ok('GET /topics/scheduled/schedules')).items[0].lastRun !== null)
  t.equal(values(await ok('GET /topics/scheduled/messages'))[0], '1')
  const first = await ok('GET /schedules?limit=1')
  t.match(first, { total: 2, items: [{ name: nasty, lastRun: { offset: Number, jobId: null } }] })
  t.match(await ok(`GET /schedules?cursor=${first.cursor}`), { items: [{ name: 'sweep' }], cursor: null })
  const other = '/tubes/unscheduled/schedules/sweep'
  const children = [{
    tube: 'scheduled',
    body: { base64: '/w==' },
    delay: '90s',
    children: [{ tube: 'scheduled', body: '1' }]
  }]
  await ok(`PUT ${other}`, { cron: '@yearly', body: 'all', keepFailed: '1d', children })
  const flow = await ok(`GET ${other}`)
  t.has(flow, { body: { text: 'all' }, keepFailedMs: 86_400_000, onChildFailure: 'fail', children })
  await ok(`PUT ${other}`, { cron: '@yearly', body: 'all', keepFailed: '1d', children: flow.children })
  t.same(await ok(`GET ${other}`), flow)
  t.match(await ok(`GET /schedules?cursor=${(await ok('GET /schedules?limit=2')).cursor}`), {
    items: [{ tube: 'unscheduled' }]
  })
  await ok(`DELETE ${other}`)
  for (const path of [ofTopic, ofTube]) await ok(`POST ${path}/pause`)
  const [{ items: [{ offset }] }, { id }] = [await ok(`POST ${ofTopic}/trigger`), await ok(`POST ${ofTube}/trigger`)]
  t.match(await ok(`GET ${ofTopic}`), {
    isPaused: true,
    lastRun: { offset },
    value: { text: '1' },
    headers: [{ name: 'a' }]
  })
  await ok(`POST ${ofTube}/resume`)
  t.match(await ok(`GET ${ofTube}`), { isPaused: false, lastRun: { jobId: id }, body: { text: 'go' } })
  await ok(`POST /jobs/${id}/delete`)
  for (const path of [ofTopic, ofTube]) {
    t.same([(await api(`DELETE ${path}`)).status, (await api(`DELETE ${path}`)).status], [204, 404])
    for (const call of [`GET ${path}`, `POST ${path}/pause`, `POST ${path}/trigger`]) {
      t.equal((await api(call)).status, 404)
    }
  }
  await client.admin().deleteTopic('scheduled')
})

t.test('pages of schedules merge tubes and partitions, and read little more than their own items', async t => {
  const names = ['a', 'a\0', 'a\0b', 'B', ...Array.from({ length: 56 }, (_, index) => `report-${index}`)].sort()
  const places = ['x', 'y', 0, 1, 2]
  const pathOf = (name: string, place: string | number): string =>
    `/${typeof place === 'string' ? `tubes/${place}` : 'topics/paged'}/schedules/${segmentOf(name)}`
  const all = names.flatMap((name, at) => places.slice(at % 3).map(place => [name, place] as const))
  await client.admin().createTopic({ name: 'paged', partitions: 3 })
  for (const [name, place] of all) {
    await ok(`PUT ${pathOf(name, place)}`, { every: '3650d', ...typeof place === 'number' && { partition: place } })
  }
  for (const [limit, search] of [[1, 'a'], [1, 'b'], [7, ''], [1000, '']] as const) {
    const matching = all.filter(([name]) => name.toLowerCase().includes(search))
    const [listed, totals] = [[] as unknown[], new Set<number>()]
    for (let rest: string | null = ''; rest !== null && listed.length <= all.length;) {
      const { items, cursor, total } = await ok(`GET /schedules?limit=${limit}&search=${search}${rest}`)
      listed.push(...items.map(({ name, tube, partition }: any) => [name, tube ?? partition]))
      totals.add(total)
      rest = cursor && `&cursor=${cursor}`
    }
    t.same(listed, matching, `pages of ${limit} with "${search}"`)
    t.same([...totals], [matching.length])
  }

  const jobs = new JobClient(cluster)
  let readCount = 0
  const sources = ['x', 'y'].map((tube): Source => ({
    async read (query) {
      const part = await jobs.schedules.listPart(tube, query)
      readCount += part.schedules.length
      return part
    }
  }))
  const limit = 5
  t.equal((await schedulePage(sources, { limit })).items.length, limit)
  t.ok(readCount <= 2 * (limit + 1), `${readCount} schedules were read`)
  jobs.close()
  for (const [name, place] of all) if (typeof place === 'string') await ok(`DELETE ${pathOf(name, place)}`)
  await client.admin().deleteTopic('paged')
})

t.test('a proxy that the settings do not name gets only the pages for monitoring', async t => {
  const headers = { 'x-forwarded-for': '192.0.2.1' }
  t.match((await api('POST /topics', { name: 'a' }, { headers })).json, { status: 403, detail: /http\.hosts/ })
  t.equal((await send(broker.address, '/metrics', { headers })).status, 200)
})

t.test('curl gets what it means, or the reason', async t => {
  const form = { headers: { 'content-type': 'application/x-www-form-urlencoded' } }
  t.same(await ok('POST /topics/curl/messages?key=k&header=a:b:c', 'hello', form), {
    partition: 0,
    offset: 0,
    id: null
  })
  await ok('POST /topics/curl/messages/batch', '\uFEFF{"messages":[{"value":{"json":{"id":9007199254740993}}}]}', {
    headers: { 'content-type': 'application/json; charset=UTF-8' }
  })
  await ok('POST /topics/curl/messages/batch', { messages: [{ key: nasty, value: { base64: '//4A' } }] })
  t.match((await ok('GET /topics/curl/messages')).items, [
    { key: { text: 'k' }, value: { text: 'hello' }, headers: [{ name: 'a', value: { text: 'b:c' } }] },
    { value: { text: '{"id":9007199254740993}' } },
    { key: { text: nasty }, value: { base64: '//4A', size: 3 } }
  ])
  t.match(
    (await api('GET /topics/curl/messages?as=json&json=id=9007199254740993')).text,
    '"json":{"id":9007199254740993}'
  )
  t.same((await ok('GET /topics/curl/messages?json=id=9007199254740992')).items, [])
  t.match(await api('GET /topics/curl/partitions/0/messages/0/value'), {
    text: 'hello',
    headers: { 'content-disposition': /^attachment/, 'x-content-type-options': 'nosniff' }
  })
  t.match((await api('GET /topics/curl/messages?limt=1')).json, { status: 400, detail: /did you mean limit/ })
  t.match((await api('POST /topics/curl/messages?delay=30', 'x')).json, { status: 400, detail: /30m.*40d/ })
  for (const at of ['2026-12-31T18:00', '2026-12-31']) {
    t.match((await api(`POST /topics/curl/messages?at=${at}`, 'x')).json, { status: 400, detail: /Z or an offset/ })
  }
  for (const zone of ['Z', '+01:00', '-05:00']) await ok(`GET /topics/curl/messages?since=2026-01-31T18:00${zone}`)
  t.match(await send(broker.address, '/api/topics'), { status: 404, json: { detail: /\/api\/v1/ } })
  t.match(await send(broker.address, '/'), { status: 404, json: { error: /\/ui.*\/api\/v1/ } })
  t.match((await api('POST /topics/curl/messages?key=%FF', 'x')).json, { status: 400, detail: /base64/ })
  t.match((await api('POST /topics', { name: 'curl' })).json, { status: 409, code: 'TOPIC_ALREADY_EXISTS' })
  t.match(await api('PUT /topics'), { status: 405, headers: { allow: 'GET, POST' } })
  t.ok((await ok('GET /openapi.json')).paths['/topics/{topic}/messages'].post)
})

t.test('a search covers each offset once, in either order', async t => {
  await ok('POST /topics', { name: 'many', partitions: 3, settings: { 'retention.ms': '7d' } })
  const all = Array.from(
    { length: 3000 },
    (_, n) => JSON.stringify({ n, tags: [`t${n % 7}`], pad: 'x'.repeat(n % 300) })
  )
  const timestamp = Date.now() - 60_000
  for (let at = 0; at < all.length; at += 250) {
    await client.producer({ compression: at % 500 === 0 ? 'gzip' : 'none' }).sendBatch(
      all.slice(at, at + 250).map((value, i) => ({
        topic: 'many',
        key: `k${at + i}`,
        value,
        headers: { odd: String(i % 2) },
        timestamp: timestamp + at + i
      }))
    )
  }
  for (const order of ['oldest', 'newest']) {
    for (const [filter, wanted] of [['', all], ['&json=tags[*]=t3', all.filter((_, n) => n % 7 === 3)]] as const) {
      const found: string[] = []
      let offsets = 0
      for (let page: any; page?.done !== true;) {
        page = await ok(
          `GET /topics/many/messages?limit=333&order=${order}${filter}${page ? `&cursor=${page.cursor}` : ''}`
        )
        found.push(...values(page))
        offsets += page.scanned.offsets
      }
      t.ok(found.join() === (order === 'oldest' ? wanted : wanted.toReversed()).join(), order + filter)
      t.equal(offsets, all.length)
    }
  }
  for (const filter of ['key=k2345', 'contains=:2345,', 'json=n>2344&json=n<=2345&header=odd:1']) {
    t.same(values(await ok(`GET /topics/many/messages?${encodeURI(filter)}`)), [all[2345]], filter)
  }
  t.same(
    values(await ok(`GET /topics/many/messages?since=${timestamp + 10}&until=${timestamp + 12}`)),
    all.slice(10, 12)
  )
  t.equal((await api('GET /topics/many/messages/export')).text.split('\n').length, all.length + 1)
  const topic = await ok('GET /topics/many')
  t.match(topic, { offsets: 3000, bytes: Number, partitions: { length: 3 } })
  t.match(topic.settings.find(({ name }: any) => name === 'retention.ms'), { value: '604800000', source: 'topic' })
  await until(async () => {
    await ok('POST /topics/curl/messages', 'more')
    return (await ok('GET /topics/curl')).inRate > 0
  })
  const first = await ok('GET /topics?limit=1')
  t.match(await ok(`GET /topics?cursor=${first.cursor}`), { items: [{ name: 'many' }], cursor: null, total: 2 })
})

t.test('tails and long polls get new messages, and CSV cells are no formulas', async t => {
  await ok('POST /topics', { name: 'live', partitions: 1 })
  const stream = await open(broker.address, '/api/v1/topics/live/messages/tail?contains=1%2B')
  let events = ''
  stream.on('data', chunk => {
    events += chunk
  }).on('error', () => {})
  const poll = ok('GET /topics/live/messages?wait=60s&key=b')
  await ok('POST /topics/live/messages/batch', { messages: [{ value: 'other' }, { key: 'b', value: '=1+"1"' }] })
  t.same(values(await poll), ['=1+"1"'])
  await until(() => events.includes('event: message'))
  stream.destroy()
  t.notMatch(events, 'other')
  t.match((await api('GET /topics/live/messages/export?format=csv')).text, ',"b",text,"\'=1+""1""",text,')
})

t.test("tails and long polls do not wait on the connection of their caller's other requests", async t => {
  await ok('POST /topics', { name: 'quiet', partitions: 1 })
  const connections = async (): Promise<any[]> => (await ok('GET /connections?search=ringmq-console')).items
  const before = new Set((await connections()).map(({ id }) => id))
  const added = async () => (await connections()).filter(({ id }) => !before.has(id))
  const stream = await open(broker.address, '/api/v1/topics/quiet/messages/tail')
  const poll = ok('GET /topics/quiet/messages?wait=60s')
  await until(async () => (await added()).filter(({ requestsInFlight }) => requestsInFlight > 0).length === 2)
  await ok('POST /topics/quiet/messages', 'news')
  t.same(values(await poll), ['news'])
  stream.on('error', () => {}).destroy()
  await until(async () => (await added()).length === 0, 'their connections end with them')
})

t.test('a group reads, commits and resets, whatever its name', async t => {
  for (const name of ['..', '~.', nasty]) {
    const path = `/groups/${segmentOf(name)}`
    const read = await ok(`POST ${path}/read`, { topic: 'many', limit: 1000 })
    await ok(`PUT ${path}/offsets`, { offsets: read.offsets })
    t.match(await ok(`POST ${path}/read`, { topic: 'many', limit: 1 }), { items: [{ key: { text: 'k1000' } }] })
    t.has(await ok(`GET ${path}`), { name, lag: 2000 })
  }
  const group = await ok('GET /groups/~..')
  t.ok(group.lagSeconds > 50)
  t.same(codes(group), ['no-members'])
  t.match((await ok('GET /topics?search=MANY')).items, [{ lag: 2000, lagSeconds: Number, groups: { length: 3 } }])
  t.match(await ok('POST /groups/~../reset', { to: 'latest', dryRun: true }), {
    executed: false,
    changes: { length: 3 }
  })
  t.equal((await ok('GET /groups/~..')).lag, 2000)
  await ok('POST /groups/~../reset', { to: { ago: '1h' } })
  t.equal((await ok('GET /groups?search=..')).items[0].lag, 3000)
  await ok('DELETE /groups/~..')
  t.equal((await api('GET /groups/~..')).status, 404)
})

t.test('a group names its stuck partition, and the transaction that blocks it', async t => {
  await ok('POST /topics', { name: 'held', partitions: 2 })
  const old = Date.now() - 600_000
  await ok('PUT /groups/slow/offsets', { offsets: [0, 1].map(partition => ({ topic: 'held', partition, offset: 0 })) })
  await ok('POST /topics/held/messages?partition=0', 'good')
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  const consumer = client.consumer({ group: 'slow', topics: ['held'] })
  const running = consumer.run(async messages => {
    if (messages.some(({ value }) => String(value) === 'poison')) await released
  })
  await until(async () => (await ok('GET /groups/slow')).partitions[0].committed === 1)
  await ok(`POST /topics/held/messages?partition=1&timestamp=${old}`, 'poison')
  t.match((await ok('GET /groups/slow')).findings, [{ code: 'stuck', detail: /held\/1 \(at offset 0\)/ }])
  t.match((await api('POST /groups/slow/reset', { to: 'latest' })).json, { status: 409, detail: /stop its consumers/ })
  const transaction = client.producer({ transactionalId: 'a/b' }).transaction(async tx => {
    await tx.send({ topic: 'held', partition: 0, value: 'open' })
    await released
  }).catch(() => 'aborted')
  await until(async () => (await ok('GET /groups/slow')).findings[0].code === 'open-transaction')
  t.match((await ok('GET /groups/slow')).findings[0].detail, '"a/b", open for')
  t.match(await ok('GET /transactions/a%2Fb'), { state: 'Ongoing', held: [{ topic: 'held', firstOffset: 1 }] })
  t.match(await ok('POST /transactions/a%2Fb/abort'), { state: /Abort/ })
  release()
  t.equal(await transaction, 'aborted')
  await consumer.close()
  await running
})

t.test('delayed messages are listed in pages, rescheduled and cancelled', async t => {
  await ok('POST /topics', { name: 'later', partitions: 3 })
  const at = Date.now() + 3_600_000
  const messages = Array.from({ length: 20 }, (_, n) => ({ value: 'x', at: at + n % 2, partition: n % 3 }))
  const ids = (await ok('POST /topics/later/messages/batch', { messages })).results.map(({ id }: any) => id)
  const listed: string[] = []
  for (let page: any; page?.cursor !== null;) {
    page = await ok(`GET /topics/later/delayed?limit=3${page ? `&cursor=${page.cursor}` : ''}`)
    listed.push(...page.items.map(({ id }: any) => id))
  }
  t.same(listed.toSorted(), ids.toSorted())
  t.match((await ok('GET /delayed')).items, [{ topic: 'later', pending: 20, nextDueMs: at }])
  await ok('POST /topics/later/messages?delay=30m&delayName=a%2Fb', 'own')
  t.hasStrict(await ok('GET /topics/later/delayed/name:a%2Fb?truncate=2'), {
    key: null,
    value: { text: 'ow', size: 3, truncated: true }
  })
  t.match(await ok('DELETE /topics/later/delayed/name:a%2Fb'), { state: 'cancelled' })
  await ok(`PATCH /topics/later/delayed/${ids[0]}`, { delay: 0 })
  await until(async () => (await ok(`GET /topics/later/delayed/${ids[0]}`)).state === 'delivered')
  t.match((await ok(`GET /topics/later/delayed/${ids[0]}`)).history.at(-1), /^delivered at/)
  t.equal((await api(`DELETE /topics/later/delayed/${ids[0]}`)).status, 409)
  t.equal((await api(`DELETE /topics/curl/delayed/${ids[1]}`)).status, 404)
})

t.test('a truncation refuses an offset beyond the end of any partition', async t => {
  await ok('POST /topics', { name: 'dated', partitions: 2 })
  const { offset } = await ok('POST /topics/dated/messages?partition=0', 'a')
  for (const below of [offset + 1, 20200101, [{ partition: 0, offset: offset + 2 }]]) {
    t.match((await api('POST /topics/dated/truncate', { below })).json, { status: 400, detail: /ends at offset/ })
  }
  const { changes } = await ok('POST /topics/dated/truncate', { below: [{ partition: 0, offset: offset + 1 }] })
  t.same(changes, [{ partition: 0, before: 0, after: offset + 1 }])
})

t.test('a held message is replaced and released, and releases the next of its chain', async t => {
  await ok('POST /topics', { name: 'chain', partitions: 3 })
  const messages = [
    { value: 'old', delayName: 'a', hold: '1h', release: 'b', key: 'order' },
    { value: 'last', delayName: 'b', hold: '1h', delay: '1d', priority: 5, key: 'order' }
  ]
  const [old, last] = (await ok('POST /topics/chain/messages/batch', { messages })).results.map(({ id }: any) => id)
  await ok('POST /topics/chain/messages?delayName=a&replace=true&hold=1h&release=b&key=order', 'new')
  t.match(await ok(`GET /topics/chain/delayed/${old}`), { state: 'replaced' })
  t.match((await ok('GET /topics/chain/delayed')).items, [
    { state: 'held', delayName: 'b', priority: 5, afterReleaseMs: 86_400_000 },
    { state: 'held', delayName: 'a', releases: 'b' }
  ])
  t.equal((await api(`POST /topics/chain/delayed/${old}/release`)).status, 409)
  t.match(await ok('POST /topics/chain/delayed/name:a/release'), { state: 'waiting' })
  await until(async () => (await ok(`GET /topics/chain/delayed/${last}`)).state === 'waiting')
  for (const query of ['priority=1', 'hold=1h', 'delayName=a&release=b&cancel=c']) {
    t.equal((await api(`POST /topics/chain/messages?${query}`, 'x')).status, 400, query)
  }
})

t.test('an operator decides a half message', async t => {
  const listener = {
    executeLocalTransaction: () => 'unknown' as const,
    checkLocalTransaction: () => 'unknown' as const
  }
  await client.transactionProducer({ group: 'shop', topics: ['live'], listener })
    .sendTransactional({ topic: 'live', value: 'half' })
  const { items: [half] } = await ok('GET /half')
  t.match(half, { topic: 'live', group: 'shop', state: 'prepared' })
  await ok(`POST /topics/live/half/${half.id}/commit`)
  t.same(values(await ok('GET /topics/live/messages?contains=half&wait=30s')), ['half'])
})

t.test('a job tells what went wrong, and survives a worker that leaves', async t => {
  const tube = `/tubes/${segmentOf(nasty)}`
  const { id } = await ok(`POST ${tube}/jobs?ttr=2s`, 'work')
  await ok(`POST ${tube}/reserve`)
  const { items: [{ token }] } = await ok(`POST ${tube}/reserve?wait=30s`)
  await ok(`POST /jobs/${id}/bury?token=${token}&error=${encodeURIComponent('<b>\n' + '€'.repeat(100))}`)
  t.equal((await ok(`GET /jobs/${id}`)).error, '<b>\n' + '€'.repeat(84))
  t.same(codes(await ok(`GET /jobs/${id}`)), ['buried', 'crashed', 'failed'])
  t.has((await ok('GET /tubes')).items, [{ name: nasty, buried: 1 }])
  t.has(await ok(`POST ${tube}/kick`), { executed: true, count: 1 })
  t.match((await api(`POST /jobs/${id}/finish?token=1`)).json, { status: 409, detail: /is ready/ })
  await ok(`POST /jobs/${id}/delete`)

  const leaving = new AbortController()
  const url = `http://${broker.address}/api/v1/tubes/left/reserve?wait=60s`
  const waiting = async () => (await api('GET /tubes/left')).json.waiting ?? 0
  fetch(url, { method: 'POST', signal: leaving.signal }).catch(() => {})
  await until(async () => await waiting() === 1)
  leaving.abort()
  await until(async () => await waiting() === 0)
  await ok('POST /tubes/left/jobs', 'kept')
  t.match((await ok('GET /tubes/left/jobs')).items, [{ state: 'ready', attempts: 0, body: { text: 'kept' } }])
})

t.test('a key gets a hold, and a rate that outlasts a script that sets other limits', async t => {
  t.equal((await api('PUT /tubes/keyed/limits', { keyBurst: 2 })).status, 400)
  await ok('PUT /tubes/keyed/limits', { keyRate: 1, keyPer: '1m' })
  await ok('PUT /tubes/keyed/limits', { concurrency: 5 })
  t.has(await ok('GET /tubes/keyed'), { limits: { concurrency: 5, keyRate: 1, keyPerMs: 60_000 } })
  await ok('PUT /tubes/keyed/limits', {})
  for (const body of ['a', 'b']) await ok('POST /tubes/keyed/jobs?key=anna', body)
  const [{ id, token }] = (await ok('POST /tubes/keyed/reserve?wait=30s')).items
  t.equal((await api(`POST /jobs/${id}/release?token=${token}&holdKey=true`)).status, 400)
  t.equal((await ok(`GET /jobs/${id}`)).holdsKey, undefined)
  await ok(`POST /jobs/${id}/release?token=${token}&holdKey=true&delay=1h`)
  t.has(await ok('GET /tubes/keyed'), { limits: null, heldBy: 'keyHold' })
  t.has((await ok('GET /tubes/keyed/jobs?state=delayed')).items, [{ id, holdsKey: true }])
})

t.test('a flow runs within limits, and its results are read', async t => {
  await ok('PUT /tubes/resize/limits', { keyConcurrency: 1 })
  const children = ['cat', 'dog'].map(body => ({ tube: 'resize', body, key: 'anna' }))
  const flow = { tube: 'zip', body: { json: { album: 7 } }, keep: '1h', idempotencyKey: 'album-7', children }
  const { id } = await ok('POST /flows', flow)
  t.same(await ok('POST /flows', flow), { id, isNew: false })
  t.match(
    (await api('POST /flows', { tube: 'zip', children: [{ tube: 'a', children: [{ tube: 'b', ttr: 'x' }] }] })).json,
    {
      status: 400,
      detail: /^body\.children\[0\]\.children\[0\]\.ttr: expected a duration/
    }
  )
  t.match((await api('POST /flows', { ...flow, keepFailed: 604_800 })).json, {
    status: 400,
    detail: /keepFailed: 604800 needs a unit/
  })
  t.has(await ok(`GET /jobs/${id}`), { state: 'blocked', children: 2, unfinishedChildren: 2, onChildFailure: 'fail' })
  t.match((await ok(`GET /jobs/${id}`)).findings, [{ code: 'blocked', detail: /children: 2/ }])
  t.equal((await api('PUT /tubes/resize/limits', { attemptsMax: 65_536 })).status, 400)
  const waiting = ok(`GET /jobs/${id}/status?wait=60s`)
  const reserve = async (tube: string): Promise<any> =>
    (await ok(`POST /tubes/${tube}/reserve?limit=9&wait=30s`)).items[0]

  const cat = await reserve('resize')
  t.has(cat, { key: 'anna', keepsResult: true })
  t.has(await ok('GET /tubes/resize'), { ready: 1, limits: { keyConcurrency: 1 }, heldBy: 'keyConcurrency', keys: 1 })
  await ok(`PUT /jobs/${cat.id}/progress?token=${cat.token}`, 'half')
  t.has(await ok(`GET /jobs/${cat.id}/status?wait=1ms`), { verdict: 'pending', progress: { text: 'half' } })
  t.equal((await api(`PUT /jobs/${cat.id}/result?token=${cat.token}`, 'x'.repeat(65_537))).status, 413)
  const finished = await api(`PUT /jobs/${cat.id}/result?token=${cat.token}`, 'small cat')
  t.equal(finished.headers['ringmq-result'], 'stored')

  const dog = await reserve('resize')
  await ok(`POST /jobs/${dog.id}/bury?token=${dog.token}&error=blurred`)
  t.has(await waiting, { verdict: 'failed', lastError: 'blurred' })
  t.same(codes((await ok('GET /tubes/zip/jobs')).items[0]), ['child-buried'])
  const page = await ok(`GET /jobs/${id}/children?limit=1`)
  t.has(page.items, [{ id: cat.id, verdict: 'done', result: { text: 'small cat' } }])
  t.has(await ok(`GET /jobs/${id}/children?cursor=${page.cursor}`), { items: [{ state: 'buried' }], cursor: null })

  await ok(`POST /jobs/${dog.id}/kick`)
  await ok(`POST /jobs/${dog.id}/finish?token=${(await reserve('resize')).token}`)
  await ok(`PUT /jobs/${id}/result?token=${(await reserve('zip')).token}`, 'album.zip')
  t.has((await ok('GET /tubes/zip/jobs?state=done')).items, [{
    id,
    outcome: 'completed',
    result: { text: 'album.zip' }
  }])
  t.equal((await api(`GET /jobs/${id}/result`)).text, 'album.zip')
  t.equal((await api('GET /jobs/99999/status?wait=60s')).status, 404)
  await ok('PUT /tubes/resize/limits', {})
})

t.test('a job is found and cancelled, and its worker is told', async t => {
  const byKey = `/tubes/films/idempotency-keys/${segmentOf(nasty)}`
  for (const keep of ['0', '1h']) {
    const { id } = await ok(`POST /tubes/films/jobs?keep=${keep}&idempotencyKey=${encodeURIComponent(nasty)}`, 'cut')
    const { items: [{ token }] } = await ok('POST /tubes/films/reserve')
    t.match((await api(`POST /jobs/${id}/delete`)).json, { status: 409, detail: `POST /jobs/${id}/cancel` })
    t.same([await ok(`GET ${byKey}`), await ok(`POST ${byKey}/cancel`)], [{ id }, { id }])
    for (const request of [`POST /jobs/${id}/touch`, `PUT /jobs/${id}/progress`, `PUT /jobs/${id}/result`]) {
      const refusal = keep === '0' ? { status: 404 } : { status: 409, code: 'CANCELLED' }
      const body = request.startsWith('PUT') ? 'x' : undefined
      t.match((await api(`${request}?token=${token}`, body)).json, { ...refusal, detail: /was cancelled/ }, request)
    }
    t.equal((await api(`POST /jobs/${id}/cancel`)).json.code, keep === '0' ? 'NOT_FOUND' : 'FINISHED')
    t.same([(await api(`GET ${byKey}`)).status, (await api(`GET /jobs/${id}/result`)).status], [404, 404])
  }
})

t.test('jobs are paused, debounced and searched, and keep a stack trace', async t => {
  t.match((await api('POST /tubes/index/pause')).json, { status: 404, detail: /force=true/ })
  await ok('POST /tubes/index/pause?force=true')
  await ok('PUT /tubes/index/limits', { rate: 9, per: '1d' })
  t.has(await ok('GET /tubes/index'), { isPauseEndless: true, limits: { perMs: 86_400_000, isStrict: true } })
  for (const body of ['draft 1', 'draft 2']) await ok('POST /tubes/index/jobs?debounceId=page&keepFailed=1h', body)
  t.match(await ok('GET /tubes/index/search?text=DRAFT'), {
    items: { length: 1, 0: { body: { text: 'draft 2' }, debounceId: 'page', keepFailedMs: 3_600_000 } },
    cursor: null
  })
  t.same((await ok('POST /tubes/index/reserve')).items, [])
  await ok('POST /tubes/index/resume')
  const { items: [{ id, token }] } = await ok('POST /tubes/index/reserve')
  await ok(`POST /jobs/${id}/bury?token=${token}&error=broken`, '€'.repeat(9000))
  t.equal((await ok(`GET /jobs/${id}`)).stack, '€'.repeat(1365))
  t.equal((await api('POST /tubes/index/jobs?debounceId=a&idempotencyKey=a&keep=0', 'x')).status, 400)

  const inherited = { key: 'anna', priority: 5 }
  await ok('POST /flows', { tube: 'index', body: 'root', keepFailed: 0, ...inherited, children: [{ tube: 'leaf' }] })
  t.has((await ok('GET /tubes/leaf/jobs')).items, [{ keepFailedMs: 1, ...inherited }])
  for (const [state, count] of [['blocked', 1], ['delayed', 0]]) {
    t.equal((await ok(`GET /tubes/index/search?text=root&state=${state}`)).items.length, count)
  }
})

t.test('bodies, progress, results and messages stay as typed', async t => {
  const typed = '{"id":1541815603606036481,"price":1.0,"10":-0,"2":1E3}'
  const json = `"json":${typed}`
  const { id } = await ok('POST /flows', `{"tube":"typed","keep":"1h","body":{${json}}}`)
  t.equal((await api(`GET /jobs/${id}/body`)).text, typed)
  const { text, json: { items: [{ token }] } } = await api('POST /tubes/typed/reserve?as=json')
  t.match(text, json)
  for (const part of ['progress', 'result']) {
    await ok(`PUT /jobs/${id}/${part}?token=${token}`, typed)
    t.match((await api(`GET /jobs/${id}/status?as=json`)).text, `"${part}":{${json}`)
  }

  const message = `{"key":{"json":1.0},"value":{${json}},"headers":{"json":{${json}}}}`
  await ok('POST /topics/typed/messages/batch', `{"messages":[${message}]}`)
  t.has((await ok('GET /topics/typed/messages')).items, [
    { key: { text: '1' }, value: { text: typed }, headers: [{ name: 'json', value: { text: typed } }] }
  ])
})

t.test('dead letters are grouped by error, and redriven by group', async t => {
  const letters = client.deadLetters({ topic: 'live', group: 'a/b', retry: { maxRetries: 0 } })
  const errors = ['order 17 is unknown', 'order 4711 is unknown', 'order 5 is unknown', 'HTTP 503 <b>']
  for (const [offset, errorMessage] of errors.entries()) {
    await letters.handleFailedMessage({ topic: 'live', partition: 0, offset, value: `v${offset}` }, { errorMessage })
  }
  const pattern = 'order # is unknown'
  t.match((await ok('GET /dead-letters')).items, [{
    count: 4,
    errors: [{ pattern, count: 3 }, { pattern: errors[3] }]
  }])
  const path = '/dead-letters/live/a%2Fb'
  const first = await ok(`GET ${path}/letters?limit=3`)
  const rest = await ok(`GET ${path}/letters?cursor=${first.cursor}`)
  t.same([...values(first), ...values(rest)].sort(), ['v0', 'v1', 'v2', 'v3'])
  t.equal((await api(`POST ${path}/drop`)).status, 400)
  t.has(await ok(`POST ${path}/redrive`, { pattern, dryRun: true }), { executed: false, count: 3, incomplete: [] })
  t.same(await ok(`POST ${path}/redrive`, { pattern }), { executed: true, count: 3, incomplete: [] })
  t.same(await ok(`POST ${path}/drop`, { all: true }), { executed: true, count: 1, incomplete: [] })
  t.equal((await ok(`GET ${path}`)).count, 0)
})

t.test('a broker shows its threads, disk and settings', async t => {
  const { items: [{ id }] } = await ok('GET /brokers')
  const details = await ok(`GET /brokers/${id}`)
  t.match(details, { state: 'up', version: /^\d/, threads: { length: 1 }, disk: { path: dataDir } })
  t.ok(details.threads[0].connections > 0, "the console's own connection is counted")
  t.match(details.settings.find(({ value }: any) => value === dataDir), { source: 'startBroker' })
  t.match((await api('POST /cluster/rebalance', { throttle: 1000 })).json, { executed: true, bytes: 0 })
  t.match((await api('POST /cluster/rebalance', { replicas: 3 })).json, { status: 409, detail: /as many brokers/ })
  t.same(await ok('PUT /cluster/throttle', { bytesPerSecond: '1MB' }), { bytesPerSecond: 0 }, 'nothing is moving')
  t.same(await ok('GET /cluster/throttle'), { bytesPerSecond: 0 })
  t.match((await api('DELETE /cluster/rebalance')).json, { status: 409, detail: /no rebalance is running/ })
  t.match((await api('GET /cluster/placement')).json, { rebalance: { left: 0 } })
  t.match((await api('POST /brokers/99/admit')).json, { status: 404 })
  t.match((await api(`POST /brokers/${id}/drain`, { dryRun: true })).json, { status: 409, detail: /no other broker/ })
})

t.test('a worker learns whether its result is stored', async t => {
  for (const [query, keepsResult, header] of [['', false, 'dropped'], ['?keep=1h', true, 'stored']] as const) {
    await ok(`POST /tubes/results/jobs${query}`, 'x')
    const [job] = (await ok('POST /tubes/results/reserve')).items
    t.equal(job.keepsResult, keepsResult)
    const reply = await api(`PUT /jobs/${job.id}/result?token=${job.token}`, 'y')
    t.has(reply, { status: 204, headers: { 'ringmq-result': header } })
  }
})

t.test('the routes show the record of the library, and list jobs by state and key in pages', async t => {
  const queue = client.jobs()
  const put = async (query: string): Promise<number> => (await ok(`POST /tubes/tenants/jobs?keep=1h&${query}`, 'x')).id
  const reserve = async (): Promise<any> => (await ok('POST /tubes/tenants/reserve')).items[0]
  const [done, buried] = [await put('key=anna&idempotencyKey=first'), await put('key=anna&retries=0&backOff=5s')]
  const [cancelled, delayed] = [await put('key=anna'), await put('key=anna&delay=1h')]
  const first = await reserve()
  t.match(first, { state: 'reserved', idempotencyKey: 'first', putMs: Number, retries: null })
  await ok(`PUT /jobs/${done}/result?token=${first.token}`, 'sent')
  const { token, retries, backOffMs } = await reserve()
  t.strictSame([retries, backOffMs], [0, 5000])
  await ok(`POST /jobs/${buried}/bury?token=${token}&error=full`)
  await ok(`POST /jobs/${cancelled}/cancel`)
  const others = [await put('key=ben'), await put('key=ben'), await put('key=ben&priority=0')]

  for (const [state, id] of Object.entries({ done, buried, failed: buried, cancelled, delayed })) {
    const { body, result, ...record } = (await queue.get(id))!
    const shown = { ...record, body: { text: String(body) }, result: result ? { text: String(result) } : null }
    t.hasStrict(await ok(`GET /jobs/${id}`), shown, state)
    t.hasStrict(await ok(`GET /tubes/tenants/jobs?state=${state}&key=anna`), { items: [shown], total: 1 }, state)
    t.has(await ok(`GET /jobs/${id}/status`), { state: record.state })
  }
  t.equal((await api(`GET /jobs/${done}/body`)).text, 'x')
  const page = await ok('GET /tubes/tenants/jobs?key=ben&limit=2')
  const last = await ok(`GET /tubes/tenants/jobs?key=ben&limit=2&cursor=${page.cursor}`)
  t.same([[...page.items, ...last.items].map(({ id }) => id), last.cursor], [others, null])
  t.equal((await api('GET /tubes/tenants/jobs?key=ben&cursor=wrong')).status, 400)
  t.has((await ok('GET /tubes/tenants/jobs?state=ready&next&limit=1')).items, [{ id: others[2] }])
  const counts = { delayed: 1, buried: 1, failed: 1, done: 1, cancelled: 1 }
  t.has(await ok('GET /tubes/tenants/keys/anna'), { ...counts, ready: 0 })
  t.has(await ok('GET /tubes/tenants'), { ...counts, ready: others.length })
})

t.test('an idempotency key needs keep, which its header sets to a day', async t => {
  const withHeader = (key: string) => ({ headers: { 'Idempotency-Key': key } })
  const put = async (body: string, key = 'k'): Promise<any> =>
    (await api('POST /tubes/once/jobs', body, withHeader(key))).json
  const refusal = { status: 400, detail: /idempotencyKey needs keep/ }
  t.match((await api('POST /tubes/once/jobs?idempotencyKey=k', 'a')).json, refusal)
  t.match((await api('POST /flows', { tube: 'once', idempotencyKey: 'k' })).json, refusal)
  t.equal((await api('POST /tubes/once/jobs?idempotencyKey=other', 'a', withHeader('k'))).status, 400)
  const { id } = await put('a')
  await ok(`POST /jobs/${id}/finish?token=${(await ok('POST /tubes/once/reserve')).items[0].token}`)
  t.has(await ok(`GET /jobs/${id}`), { state: 'done', keepMs: 86_400_000 })
  t.same(await put('a', '"k"'), { id, isNew: false })
  t.same(await ok('POST /flows', { tube: 'once', body: 'a' }, withHeader('k')), { id, isNew: false })
  t.has(await put('b'), { status: 409, code: 'IDEMPOTENCY_KEY_USED' })
  t.equal((await api('PATCH /jobs', { action: 'delete', ids: [id] })).status, 409)
  await ok(`POST /jobs/${id}/delete`)
  t.has(await put('b'), { isNew: true })
})

t.test('a wait fails unless the end and the result of its job are stored', async t => {
  const jobs = new JobClient(cluster)
  t.teardown(() => jobs.close())
  const wait = async (id: number): Promise<object> => (await api(`GET /jobs/${id}/status?wait=60s`)).json
  const [plain, kept] = [await ok('POST /tubes/awaited/jobs', 'a'), await ok('POST /tubes/awaited/jobs?keep=1h', 'b')]
  t.match(await wait(plain.id), { status: 400, detail: /without keep/ })
  const { items } = await ok('POST /tubes/awaited/reserve?limit=2')
  await jobs.finish(items.map(({ id, token }: any) => ({ id, token, to: 'deleted', resultDropped: true })))
  t.match(await wait(plain.id), { status: 404, detail: /without keep/ })
  t.has(await wait(kept.id), { status: 409, code: 'RESULT_DROPPED' })
  t.has(await ok(`GET /jobs/${kept.id}/status`), { state: 'done', isResultDropped: true })
})

t.test('a schedule shows the retries that it was set with', async t => {
  const [path, retrying] = ['/tubes/retried/schedules/nightly', { retries: 0, backOff: '5s' }]
  await ok(`PUT ${path}`, { every: '3650d', ...retrying, children: [{ tube: 'retried', ...retrying }] })
  t.hasStrict(await ok(`GET ${path}`), { retries: 0, backOffMs: 5000, children: [retrying] })
  await ok(`DELETE ${path}`)
})

t.test('a schedule can let its runs wait', async t => {
  t.has(await ok('PUT /tubes/turns/schedules/report', { every: '3650d', overlap: 'wait' }), {
    overlap: 'wait',
    catchesUpAfterPause: true
  })
  await ok('DELETE /tubes/turns/schedules/report')
})

t.test('a tube counts as completed only the jobs that workers have finished', async t => {
  const put = async (): Promise<number> => (await ok('POST /tubes/counted/jobs', 'x')).id
  const [finished, deleted, cancelled] = [await put(), await put(), await put()]
  const { items: [{ token }] } = await ok('POST /tubes/counted/reserve')
  await ok(`POST /jobs/${finished}/finish?token=${token}`)
  await ok(`POST /jobs/${deleted}/delete`)
  await ok(`POST /jobs/${cancelled}/cancel`)
  t.equal((await api('GET /tubes/counted')).status, 404)
  t.has(await ok('GET /tubes/counted?emptied=true'), { put: 3, deleted: 3, completed: 1 })
})

t.test('several jobs are kicked or deleted at once, and the unchanged ones are named', async t => {
  const put = async (query = ''): Promise<number> => (await ok(`POST /tubes/several/jobs${query}`, 'x')).id
  const [reserved, buried, delayed, absent] = [await put(), await put(), await put('?delay=1d'), 2 ** 40]
  await ok('POST /tubes/several/reserve')
  await ok(`POST /jobs/${buried}/bury`)
  const ids = [reserved, buried, buried, delayed, absent]
  t.same(await ok('PATCH /jobs', { action: 'kick', ids, state: 'buried' }), {
    count: 1,
    unchanged: [reserved, delayed, absent]
  })
  t.has(await ok('GET /tubes/several'), { reserved: 1, ready: 1, delayed: 1 })
  t.same(await ok('PATCH /jobs', { action: 'delete', ids }), { count: 2, unchanged: [reserved, absent] })
  t.has((await api('PATCH /jobs', { action: 'delete', ids })).json, { status: 409, code: 'NOT_RESERVED' })
  t.equal((await api('PATCH /jobs', { action: 'delete', ids: [] })).status, 400)
})

t.test('the leader selects and counts a page of tubes', async t => {
  const names = ['Page-a', 'page-b', 'page-c', 'page-d', 'page-e']
  for (const name of names) await ok(`POST /tubes/${name}/jobs`, 'x')
  const namesOf = (tubes: Array<{ name: string }>): string[] => tubes.map(({ name }) => name)
  const first = await ok('GET /tubes?search=PAGE-&limit=3')
  const last = await ok(`GET /tubes?search=PAGE-&limit=3&cursor=${first.cursor}`)
  t.same(namesOf([...first.items, ...last.items]), names)
  t.same([first.total, last.total, last.cursor], [names.length, names.length, null])
  const jobs = new JobClient(cluster)
  t.teardown(() => jobs.close())
  t.same(namesOf((await jobs.tubePage({ after: 'page-b', search: 'page-' }, 2)).tubes), ['page-c', 'page-d'])
})

t.test('simultaneous kicks leave delayed jobs alone', async t => {
  await ok('POST /tubes/twice/jobs?delay=1h', 'later')
  const { id } = await ok('POST /tubes/twice/jobs', 'now')
  const { items: [{ token }] } = await ok('POST /tubes/twice/reserve')
  await ok(`POST /jobs/${id}/bury?token=${token}`)
  await Promise.all(Array.from({ length: 8 }, async () => await ok('POST /tubes/twice/kick')))
  t.equal((await new JobClient(cluster).kick('twice', 1)).kicked, 0, 'the kick that loses the race')
  t.has(await ok('GET /tubes/twice'), { ready: 1, delayed: 1, buried: 0 })
})

t.test('a cluster-wide default shows in the list of defaults, in topics and in brokers', async t => {
  await ok('POST /topics', { name: 'inherits', settings: { 'segment.ms': '1d' } })
  await ok('PATCH /cluster/defaults', { 'retention.ms': '30d' })
  const settingAt = async (path: string, name: string) =>
    (await api(`GET ${path}`)).json.settings.find((one: { name: string }) => one.name === name)
  const inherited = { value: '2592000000', source: 'cluster' }
  t.match(await settingAt('/cluster/defaults', 'retention.ms'), { ...inherited, default: '604800000' })
  t.match(await settingAt('/topics/inherits', 'retention.ms'), inherited)
  t.match(await settingAt('/topics/inherits', 'segment.ms'), { source: 'topic', default: '604800000' })
  t.match(await settingAt('/brokers/1', 'log.retention_ms'), inherited)
  for (const value of ['long', '30']) {
    t.equal((await api('PATCH /cluster/defaults', { 'retention.ms': value })).status, 400)
  }
  await ok('PATCH /cluster/defaults', { 'retention.ms': null })
})

t.test('sending follows added partitions and a raised size limit', async t => {
  await ok('POST /topics', { name: 'grows', partitions: 1, settings: { 'max.message.bytes': 2000 } })
  const sendLarge = async (key: number) => await api(`POST /topics/grows/messages?key=${key}`, 'x'.repeat(3000))
  t.equal((await sendLarge(0)).status, 413)
  await ok('POST /topics/grows/partitions', { total: 2 })
  await ok('PATCH /topics/grows/settings', { 'max.message.bytes': 10_000 })
  let key = 0
  await t.resolves(until(async () => (await sendLarge(key++)).json.partition === 1))
})
