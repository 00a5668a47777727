/**
 * A program written against the HTTP API of 0727fdaa. It passes in a checkout of that release, and must go on passing
 * as it stands: do not adapt it to a change. Responses may gain fields.
 */
import t from 'tap'
import { RingMQ, startBroker } from '../../../src/index.ts'

const broker =
  await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal', httpConsole: 'on', monitorIntervalMs: 10_000 })
t.teardown(async () => await broker.close())
const base = `http://${broker.address}/api/v1`

/** Sends a request such as `GET /topics`, and returns the JSON or text of a successful response. */
async function api (request: string, content?: string | object): Promise<any> {
  const [method, path] = request.split(' ') as [string, string]
  const body = typeof content === 'object' ? JSON.stringify(content) : content ?? null
  const response = await fetch(base + path, { method, body })
  if (!response.ok) throw new Error(`${request}: ${response.status} ${await response.text()}`)
  const isJson = response.headers.get('content-type')?.startsWith('application/json') === true
  return isJson ? await response.json() : await response.text()
}

t.test('topics and messages', async t => {
  t.hasStrict(await api('POST /topics', { name: 'orders', settings: { 'retention.ms': '7d' } }), { partitions: 1 })
  t.hasStrict(await api('POST /topics/orders/messages?key=anna&header=via:shop', { price: 20 }), { partition: 0, offset: 0 })
  const messages = [{ key: 'ben', value: { json: { price: 5 } } }, { value: { base64: '/w==' } }]
  t.hasStrict(await api('POST /topics/orders/messages/batch', { messages }), { results: [{ offset: 1 }, { offset: 2 }] })
  t.hasStrict(await api('GET /topics/orders/messages?json=price<10&as=json'), {
    items: [{ offset: 1, key: { text: 'ben' }, value: { json: { price: 5 } } }], done: true
  })
  const { items, cursor } = await api('GET /topics/orders/messages?limit=2')
  t.hasStrict(items[0], { headers: [{ name: 'via', value: { text: 'shop' } }] })
  t.hasStrict(await api(`GET /topics/orders/messages?cursor=${cursor}`), { items: [{ value: { base64: '/w==' } }] })
  t.hasStrict(await api('GET /topics/orders/partitions/0/messages/0'), { value: { text: '{"price":20}' } })
  t.equal(await api('GET /topics/orders/partitions/0/messages/0/key'), 'anna')
  t.hasStrict(JSON.parse(await api('GET /topics/orders/messages/export?key=ben')), { offset: 1 })
  let events = ''
  for await (const chunk of (await fetch(`${base}/topics/orders/messages/tail?from=earliest`)).body!) {
    if ((events += Buffer.from(chunk).toString()).includes('anna')) break
  }
  t.match(events, /event: ready.*event: message/s)
  t.hasStrict(await api('GET /topics?search=ord'), { items: [{ name: 'orders' }], total: 1 })
})

t.test('groups', async t => {
  const { items, offsets } = await api('POST /groups/billing/read', { topic: 'orders', limit: 2, wait: '30s' })
  t.hasStrict([items.length, offsets], [2, [{ topic: 'orders', partition: 0, offset: 2 }]])
  await api('PUT /groups/billing/offsets', { offsets })
  t.hasStrict(await api('GET /groups/billing'), { name: 'billing', lag: 1 })
  t.hasStrict(await api('GET /groups'), { items: [{ name: 'billing' }] })
  t.hasStrict(await api('POST /groups/billing/reset', { to: 'earliest' }), { executed: true, changes: [{ before: 2, after: 0 }] })
  await api('DELETE /groups/billing')
})

t.test('a topic is changed and deleted, which makes it a problem to ask for it', async t => {
  await api('PATCH /topics/orders/settings', { 'retention.ms': null })
  t.hasStrict(await api('POST /topics/orders/truncate', { below: 1 }), { executed: true })
  await api('POST /topics/orders/partitions', { total: 2 })
  t.hasStrict(await api('GET /topics/orders'), { partitions: [{ start: 1 }, { start: 0 }] })
  await api('DELETE /topics/orders')
  const response = await fetch(`${base}/topics/orders`)
  t.match([response.status, response.headers.get('content-type')], [404, 'application/problem+json'])
  t.hasStrict(await response.json(), { status: 404, code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

t.test('delayed messages and schedules', async t => {
  await api('POST /topics', { name: 'mails' })
  const { id } = await api('POST /topics/mails/messages?delay=30m&ownId=late', 'reminder')
  t.hasStrict(await api('GET /topics/mails/delayed'), { items: [{ id, ownId: 'late', state: 'waiting' }] })
  const at = Date.now() + 3_600_000
  t.hasStrict(await api('PATCH /topics/mails/delayed/own:late', { at }), { id, dueMs: at })
  t.hasStrict(await api(`DELETE /topics/mails/delayed/${id}`), { state: 'cancelled' })
  await api('POST /topics/mails/messages?delay=1ms&hold=1d&ownId=held', 'welcome')
  t.hasStrict(await api('GET /topics/mails/delayed/own:held'), { state: 'held' })
  await api('POST /topics/mails/delayed/own:held/release')
  t.hasStrict(await api('GET /topics/mails/messages?wait=60s'), { items: [{ value: { text: 'welcome' } }] })

  const timing = { cron: '0 9 * * *', timeZone: 'Europe/Berlin' }
  t.hasStrict(await api('PUT /topics/mails/schedules/daily', { ...timing, value: 'go' }), { name: 'daily', ...timing })
  t.hasStrict(await api('PUT /tubes/cleanup/schedules/sweep', { every: '1d' }), { tube: 'cleanup', everyMs: 86_400_000 })
  t.hasStrict(await api('GET /schedules'), { total: 2 })
  t.equal((await api('GET /timetable?every=1h')).nextRuns.length, 3)
  await api('DELETE /topics/mails/schedules/daily')
  await api('DELETE /tubes/cleanup/schedules/sweep')
  t.hasStrict(await api('GET /schedules'), { total: 0 })
})

t.test('jobs and flows', async t => {
  const reserve = async (tube: string): Promise<{ id: number, token: number }> =>
    (await api(`POST /tubes/${tube}/reserve?wait=60s`)).items[0]
  await api('PUT /tubes/mail/limits', { concurrency: 2 })
  const { id } = await api('POST /tubes/mail/jobs?ownId=first&key=anna&keep=1h&priority=5', 'hello')
  t.hasStrict(await api('POST /tubes/mail/jobs?ownId=first', 'hello'), { id, isNew: false })
  await api(`POST /jobs/${id}/bury?error=broken&token=${(await reserve('mail')).token}`)
  t.hasStrict(await api(`GET /jobs/${id}`), { state: 'buried', key: 'anna', priority: 5, lastError: 'broken' })
  t.hasStrict(await api('GET /tubes/mail'), { buried: 1, limits: { concurrency: 2 } })
  t.hasStrict(await api('POST /tubes/mail/kick', {}), { executed: true, count: 1 })
  t.hasStrict(await api('GET /tubes/mail/jobs?state=ready'), { items: [{ id, body: { text: 'hello' } }] })
  const { token } = await reserve('mail')
  await api(`PUT /jobs/${id}/progress?token=${token}`, 'half')
  t.hasStrict(await api(`GET /jobs/${id}/status`), { progress: { text: 'half' } })
  await api(`PUT /jobs/${id}/result?token=${token}`, 'sent')
  t.equal(await api(`GET /jobs/${id}/result`), 'sent')

  const flow = await api('POST /flows', { tube: 'zip', keep: '1h', children: [{ tube: 'resize', body: 'cat' }] })
  const child = await reserve('resize')
  t.equal(await api(`GET /jobs/${child.id}/body`), 'cat')
  await api(`PUT /jobs/${child.id}/result?token=${child.token}`, 'small cat')
  t.hasStrict(await api(`GET /jobs/${flow.id}/children`), { items: [{ id: child.id, result: { text: 'small cat' } }] })
  await api(`POST /jobs/${flow.id}/finish?token=${(await reserve('zip')).token}`)
  t.hasStrict(await api(`GET /jobs/${flow.id}/status?wait=60s`), { state: 'done' })
})

t.test('dead letters, half messages and transactions', async t => {
  await using client = new RingMQ({ brokers: broker.address, timeoutMs: '2m' })
  const { name: topic } = await api('POST /topics', { name: 'invoices' })
  await client.deadLetters({ group: 'printing', topic, retry: { maxRetries: 0 } })
    .handleFailedMessage({ topic, partition: 0, offset: 0, key: 'anna', value: 'invoice' }, new Error('no paper'))
  t.hasStrict(await api('GET /dead-letters/invoices/printing'), { topic, group: 'printing', count: 1 })
  t.match(await api('GET /dead-letters/invoices/printing/letters'), { items: [{ error: /no paper/ }] })
  t.hasStrict(await api('POST /dead-letters/invoices/printing/redrive', { all: true }), { executed: true, count: 1 })

  const undecided = (): 'unknown' => 'unknown'
  const listener = { executeLocalTransaction: undecided, checkLocalTransaction: undecided }
  const { messageId } =
    await client.transactionProducer({ group: 'shop', topics: [topic], listener }).sendTransactional({ topic, value: '' })
  t.hasStrict(await api('GET /half'), { items: [{ id: messageId }] })
  t.hasStrict(await api(`POST /topics/invoices/half/${messageId}/commit`), { state: 'delivered' })

  await client.producer({ transactionalId: 'billing' }).transaction(async transaction => {
    await transaction.send({ topic, value: 'open' })
    t.hasStrict(await api('GET /transactions/billing'), { id: 'billing', state: 'Ongoing', isHanging: false })
  })
})

t.test('the cluster and its alerts', async t => {
  t.hasStrict(await api('GET /cluster'), { brokers: 1, brokersUp: 1 })
  t.hasStrict(await api('GET /brokers'), { items: [{ port: broker.port, isController: true }] })
  t.hasStrict(await api('GET /me'), { principal: 'User:ANONYMOUS', mode: 'off' })
  t.match(await api('GET /history?series=broker.messagesIn'), { stepMs: Number, times: Array, series: Array })
  const { id } = await api('POST /alerts/silences', { duration: '1h', rule: 'JobsWaiting' })
  t.hasStrict(await api('GET /alerts'), { silences: [{ id, rule: 'JobsWaiting' }] })
  await api(`DELETE /alerts/silences/${id}`)
  t.match(await api('GET /openapi.json'), { openapi: /^3\./ })
})
