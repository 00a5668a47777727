/** Jobs, tubes, schedules and delayed messages change only as they were seen. The leader checks that atomically. */
import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { parseMessageId } from '../../../src/client/delayed/message-id.ts'
import { api as routes } from '../../../src/console/api/app.ts'
import { clientsOn } from '../../../src/console/route-context.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { override } from '../../support/override.ts'
import { apiOf, okOf } from './kit.ts'

const broker = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 1, httpConsole: 'auto' })
const api = apiOf(broker.address)
const ok = okOf(api)
const cluster = new Cluster(clusterAt({ brokers: broker.address }))
const clients = clientsOn(cluster)
const { jobs, dependencies: { delayed } } = clients
t.teardown(() => cluster.close())

const changed = { code: 'INVALID_UPDATE_VERSION' }
const seen = (facts: object): string => `seen=${encodeURIComponent(JSON.stringify(facts))}`
const racers = [1, 2, 3, 4, 5, 6, 7, 8]

/** Sends requests at once, and returns the numbers of those that succeed. The others must get this code. */
async function winners (code: string, request: (racer: number) => ReturnType<typeof api>): Promise<number[]> {
  const replies = await Promise.all(racers.map(request))
  for (const { status, json, text } of replies) if (status >= 300 && json.code !== code) throw new Error(text)
  return racers.filter((_, index) => replies[index]!.status < 300)
}

t.test('the leader refuses a change whose condition does not hold', async t => {
  const { id } = await ok('POST /tubes/mail/jobs', 'a')
  await t.rejects(jobs.cancel(id, 'buried'), changed)
  await t.rejects(jobs.pause('mail', 1000, 'timed'), changed)
  await t.rejects(jobs.setLimits('mail', { concurrency: 1, ifLimits: { concurrency: 2 } }), changed)
  t.has(await ok('GET /tubes/mail'), { ready: 1, pause: 'none', limits: null })
  t.equal(await jobs.cancel(id, 'ready'), 'cancelled')

  await ok('POST /topics', { name: 'later', partitions: 2 })
  const place = parseMessageId((await ok('POST /topics/later/messages?delay=1h', 'a')).id)!
  const { due } = await delayed.messages.request('query', place)
  await t.rejects(delayed.messages.request('cancel', { ...place, ifDueMs: +due! + 1 }), changed)
  const reschedule = async () => await delayed.messages.request('reschedule', { ...place, ifDueMs: +due! }, +due! + 5)
  t.same(await reschedule(), await reschedule(), 'a retry succeeds too')
})

t.test('of several requests that have seen the same, one succeeds', async t => {
  const limits = await winners(
    'CHANGED',
    concurrency => api(`PUT /tubes/race/limits?${seen({ limits: null })}`, { concurrency })
  )
  t.same(limits, [(await ok('GET /tubes/race')).limits.concurrency])
  const pauses = await winners(
    'CHANGED',
    () => api(`POST /tubes/race/pause?${seen({ pause: 'none' })}`, { duration: '1h' })
  )
  t.equal(pauses.length, 1)
  for (const path of ['/tubes/race/schedules/a', '/topics/later/schedules/a']) {
    const created = await winners(
      'DUPLICATE_RESOURCE',
      days => api(`PUT ${path}?${seen({ version: null })}`, { every: `${days}d` })
    )
    const { version, everyMs } = await ok(`GET ${path}`)
    t.same(created, [everyMs / 86_400_000])
    const edited = await winners('CHANGED', hours => api(`PATCH ${path}?${seen({ version })}`, { offset: `${hours}h` }))
    t.same(edited, [(await ok(`GET ${path}`)).offsetMs / 3_600_000])
    for (const request of [`DELETE ${path}`, `POST ${path}/trigger`, `POST ${path}/pause`]) {
      t.has((await api(`${request}?${seen({ version })}`)).json, { status: 409, code: 'CHANGED' }, request)
    }
    const { version: current } = await ok(`GET ${path}`)
    for (const action of ['trigger', 'pause']) await ok(`POST ${path}/${action}?${seen({ version: current })}`)
    await ok(`DELETE ${path}?${seen({ version: current })}`)
    t.has((await api(`PUT ${path}?${seen({ version: current })}`, { every: '1d' })).json, { code: 'CHANGED' })
  }
})

t.test("a kick takes the jobs of its preview, whatever the clock of the console's broker says", async t => {
  const bury = async (): Promise<number> => {
    const { id } = await ok('POST /tubes/skewed/jobs', 'a')
    await ok(`POST /jobs/${id}/bury`)
    return id
  }
  /** Runs the route in this process, whose clock differs from the leader's. */
  const previewAt = async (skewMs: number) => {
    override(t, systemClock, { wallMs: () => Date.now() + skewMs })
    const context = { ...clients, body: Buffer.from('{"dryRun":true}'), signal: new AbortController().signal }
    const request = new Request('http://localhost/api/v1/tubes/skewed/kick', { method: 'POST' })
    const { count, atMs } = await (await routes.fetch(request, { context })).json() as any
    return { limit: count, buriedUntil: atMs }
  }
  await bury()
  t.has(await ok('POST /tubes/skewed/kick', await previewAt(-60_000)), { count: 1 }, 'a clock that is behind')
  const shown = await bury()
  const preview = await previewAt(60_000)
  await ok(`POST /jobs/${shown}/delete`)
  await bury()
  t.has(await ok('POST /tubes/skewed/kick', preview), { count: 0 }, 'a clock that is ahead')
})

t.test('creating a schedule makes no twin in another partition, and no topic', async t => {
  await ok('PUT /topics/later/schedules/twin', { every: '1d', partition: 1 })
  const create = async (topic: string) =>
    (await api(`PUT /topics/${topic}/schedules/twin?${seen({ version: null })}`, { every: '1d', partition: 0 })).status
  t.same([await create('later'), await create('mistyped')], [409, 404])
  t.equal((await ok('GET /topics/later/schedules')).total, 1)
})

t.test('an edit of a schedule changes only the fields that it names', async t => {
  const path = '/tubes/flow/schedules/a'
  const options = { body: { base64: '/w==' }, priority: 7, retries: 0, backOff: 0, keep: '1h', key: 'anna' }
  await ok(`PUT ${path}`, { cron: '@yearly', timeZone: 'Asia/Tokyo', ...options, children: [{ tube: 'part' }] })
  const read = async () => ({ ...await ok(`GET ${path}`), version: 0, nextRuns: 0, bytes: 0 })
  const before = await read()
  await ok(`PATCH ${path}`, { cron: '0 0 1 * *' })
  t.same(await read(), { ...before, cron: '0 0 1 * *' })
  await ok(`PATCH ${path}`, { every: '1d', priority: null, keep: null })
  const interval = { cron: null, timeZone: null, everyMs: 86_400_000, offsetMs: 0 }
  t.same(await read(), { ...before, ...interval, priority: 1024, keepMs: null })
})

t.test('the pages of failed jobs add up to their count, and a search finds an id', async t => {
  const count = 2000
  const put = await jobs.put(
    Array(count).fill({ tube: 'many', body: Buffer.from('x'), priority: 1, delayMs: 0, ttrMs: 60_000 })
  )
  await jobs.finish(put.map(({ id }) => ({ id, token: 0, to: 'buried' })))
  const ids: number[] = []
  for (let more = ''; ids.length === 0 || more !== '';) {
    const { items, cursor } = await ok(`GET /tubes/many/jobs?state=failed&limit=500${more}`)
    ids.push(...items.map(({ id }: any) => id))
    more = cursor === null ? '' : `&cursor=${cursor}`
  }
  t.same([ids, (await ok('GET /tubes/many')).failed], [put.map(({ id }) => id), count])
  const id = ids.at(-1)
  const found = async (filter: string) => (await ok(`GET /tubes/${filter}text=${id}&id=${id}`)).items
  t.has(await found('many/search?state=failed&'), [{ id }])
  t.same([await found('many/search?state=ready&'), await found('mail/search?')], [[], []])
})

t.test('the count of done jobs is that of their list, with and without keep', async t => {
  for (const query of ['', '?keep=1h']) {
    await ok(`POST /tubes/kept/jobs${query}`, 'a')
    const { items: [{ id, token }] } = await ok('POST /tubes/kept/reserve')
    await ok(`POST /jobs/${id}/finish?token=${token}`)
  }
  t.same([(await ok('GET /tubes/kept')).done, (await ok('GET /tubes/kept/jobs?state=done')).items.length], [1, 1])
})
