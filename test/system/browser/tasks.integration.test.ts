/** An operator's tasks, done by clicking in Chromium on three secured brokers, and checked through the SDK. */
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Locator } from 'playwright-core'
import t, { type Test } from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { blockGroup } from '../../broker/monitor/blocked-group.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'
import { eventually, until } from '../../support/until.ts'
import { needsChromium, phone, Tab } from './kit.ts'
import { openScene, type Scene } from './scene.ts'

type Task = (t: Test, scene: Scene) => Promise<void>

/** A client's text that would run, hide or reorder something, and how the page must show it. */
const hostile = (name: string): string => `<img src=x onerror=alert(1)>${name}\u0000\u001b\u202e`
const shown = (name: string): string => `<img src=x onerror=alert(1)>${name}‹NUL›‹ESC›‹U+202E›`
const notUtf8 = Buffer.from('\xff\xfe<img src=x>', 'latin1')

/** Waits until `part` shows all these texts, and checks that none of them became an element or stayed hidden. */
async function checkText (t: Test, part: Locator, ...texts: string[]): Promise<void> {
  for (const wanted of texts) await part.getByText(wanted).first().waitFor()
  t.equal(await part.page().locator('img[onerror]').count(), 0)
  t.notMatch(await part.page().locator('body').textContent(), /(?![\n\t])[\p{Cc}\p{Cf}]/u)
}

/** Returns the texts of the cells that are too small for them. */
const cutIn = async (row: Locator): Promise<string[]> =>
  await row.locator('td, .wrapped').evaluateAll(cells =>
    cells.filter(cell => cell.scrollWidth > cell.clientWidth || cell.scrollHeight > cell.clientHeight + 1)
      .map(cell => cell.textContent)
  )

const tasks: Record<string, Task> = {
  async 'creates a topic' (t, { tab, client }) {
    await tab.audit()
    await tab.go('Topics', 'Create topic')
    await tab.fill({ Name: 'orders', Partitions: '2', Replicas: '3', Retention: '12h' })
    await tab.submit('Create')
    await tab.page.getByText('No messages yet').waitFor()
    t.match(await client.admin().getTopicInfo('orders'), {
      partitions: { length: 2, 0: { replicas: { length: 3 } } },
      config: { 'retention.ms': '43200000' }
    })
  },

  async 'must force added partitions that would end deduplication' (t, { tab, client }) {
    await client.admin().createTopic({ name: 'imports', partitions: 1, config: { 'ringmq.dedup': 'id' } })
    await client.producer().send({ topic: 'imports', value: 'row', idempotencyKey: 'a' })
    await tab.go('Topics', 'imports', 'Partitions', 'Add partitions')
    tab.expectError(/status of 4\d\d .*\/imports\/partitions\?/)
    await t.rejects(tab.submit('Add'), /deduplication would miss/)
    await tab.action.getByLabel(/^Force it/).check()
    await tab.control('Add', tab.action).click()
    await until(async () => (await client.admin().getTopicInfo('imports')).partitions.length === 2)
  },

  async 'finds one message among a million' (t, { tab, client, createTopic, flood }) {
    const { page } = tab
    await createTopic('haystack', 3)
    await flood('haystack', 300_000)
    const { offset } = await client.producer().send({ topic: 'haystack', partition: 1, value: 'a "needle"' })
    await flood('haystack', 700_000)
    await tab.go('Topics', 'haystack')
    await page.getByLabel('Contains').fill('needle')
    await tab.control('Search').click()
    // A search pauses if a broker is too slow to respond.
    const [done, further] = [page.getByText(/^1 message found in all/), tab.control('Search further')]
    await page.waitForURL(/text=needle/)
    await until(async () => {
      await done.or(further).waitFor()
      if (await done.isVisible()) return true
      await further.click()
      return false
    })
    t.ok(Number(/all (.*) offsets/.exec(await done.innerText())![1]!.replaceAll(',', '')) > 1_000_000)
    await tab.audit()
    await tab.control('a "needle"').click()
    const drawer = page.getByRole('dialog', { name: `Message ${offset} of partition 1` })
    t.equal(await drawer.getByRole('group', { name: 'Value', exact: true }).innerText(), 'a "needle"')
    await tab.audit()
    await tab.control('Close').click()
  },

  async 'resets a group, after a preview' (t, { tab, client, createTopic }) {
    const committed = async () => (await client.admin().getGroupInfo('mailer'))?.offsets[0]?.offset
    await createTopic('mails')
    const sent = await client.producer().sendBatch([...'abcde'].map(value => ({ topic: 'mails', value })))
    const end = sent.at(-1)!.offset + 1
    const consumer = client.consumer({ group: 'mailer', topics: ['mails'] })
    const running = consumer.run(() => {})
    await until(async () => await committed() === end)
    await consumer.close()
    await running
    await tab.go('Consumer groups', 'mailer', 'Reset offsets')
    await tab.action.getByLabel('Reset to').selectOption('An offset')
    await tab.fill({ Offset: String(end - 3) })
    await tab.action.getByText(/Messages to read again: (≤ )?3\. Messages to skip: 0\./).waitFor()
    t.equal(await committed(), end)
    await tab.submit('Reset')
    t.equal(await committed(), end - 3)
    await tab.page.getByText('Why this group lags').waitFor()
    await tab.page.getByText(/The offsets of mails expire in [67] d/).waitFor()
    await tab.audit()
  },

  async 'cancels a delayed message' (t, { tab, client, createTopic }) {
    await createTopic('reminders')
    const delayed = client.delayedProducer()
    const put = async () => (await delayed.produceDelayedAfter({ topic: 'reminders', value: 'pay' }, '2h')).id
    const [kept, cancelled] = [await put(), await put()]
    await tab.go('Delayed', 'reminders', `Cancel ${cancelled}`)
    await tab.action.getByText('pay', { exact: true }).waitFor()
    await tab.submit('Cancel message')
    t.same([(await delayed.query(kept)).state, (await delayed.query(cancelled)).state], ['waiting', 'cancelled'])
    await tab.control(cancelled).waitFor({ state: 'detached' })
    await tab.audit()
  },

  async 'reads a reminder in the list, finds it by its name, and cancels it' (t, { tab, client }) {
    const reminder = { topic: 'reminders', key: 'customer-5', value: 'please pay', delayName: 'invoice 5' }
    const { id } = await client.producer().send({ ...reminder, delay: '1h' })
    await tab.go('Delayed', 'reminders')
    await tab.page.getByRole('row', { name: /invoice 5.*customer-5.*please pay/ }).waitFor()
    await tab.page.getByLabel('Message id or name').fill(reminder.delayName)
    await tab.control('Show history').click()
    const drawer = tab.page.getByRole('dialog', { name: 'Delayed message invoice 5' })
    await tab.control(`Cancel ${id}`, drawer).click()
    await tab.submit('Cancel message')
    await drawer.getByText('cancelled', { exact: true }).waitFor()
    t.has(await client.delayedProducer().query(id!), { state: 'cancelled' })
    await tab.control('Close').click()
  },

  async 'releases a held message' (t, { tab, client }) {
    const delayed = client.delayedProducer()
    const conditions = { delayName: hostile('order'), hold: '1h', priority: 7 } as const
    const { id } = await delayed.produceDelayedAfter({ topic: 'reminders', value: 'ship' }, '3d', conditions)
    await tab.go('Delayed', 'reminders', id)
    const drawer = tab.page.getByRole('dialog')
    await checkText(t, drawer, shown('order'), 'Unless it is released, it expires')
    await tab.control(`Release ${id}`, drawer).click()
    await tab.submit('Release')
    t.has(await delayed.query(id), { state: 'waiting', priority: 7 })
    await tab.control('Close').click()
  },

  async 'creates a schedule after a preview, edits, pauses, runs and deletes it' (t, { tab, queue }) {
    await tab.go('Schedules', 'Create schedule')
    await tab.action.getByLabel('Each run is').selectOption('A job')
    await tab.fill({ Tube: 'reports', Cron: '0 9 29 2 *', 'Time zone': 'Asia/Tokyo', Name: '<b>leap', Body: 'all' })
    await tab.action.getByText('-02-29 09:00:00+09:00').first().waitFor()
    t.same(await queue.listSchedules(), [])
    await tab.submit('Create')
    await tab.page.getByRole('cell', { name: '-02-29 09:00:00' }).waitFor()
    const job = { topic: 'reports', body: 'all\r\n', priority: 7, children: [{ topic: 'reports', body: 'part' }] }
    await queue.setSchedule('<b>leap', job, { cron: '0 9 29 2 *', timeZone: 'Asia/Tokyo' })
    const before = (await queue.getSchedule('<b>leap'))!
    await tab.control('<b>leap').click()
    await tab.control('Edit').click()
    t.equal(await tab.action.getByLabel('Body').inputValue(), 'all\n')
    await tab.fill({ Cron: '0 8 29 2 *' })
    await tab.submit('Save')
    const timing = {
      cron: '0 8 29 2 *',
      timeZone: 'Asia/Tokyo',
      windowMs: 60_000,
      overlap: 'wait',
      isDefaultOverlap: true
    }
    t.has(await queue.listSchedules(), [{ name: '<b>leap', topic: 'reports', timing }])
    // A dialog that is opened before the page has refreshed shows the old schedule, and so would ask again.
    await tab.visit(tab.page.url())
    await tab.control('Pause').click()
    await tab.submit('Pause schedule')
    await tab.control('Run now').click()
    await tab.submit('Run schedule')
    await tab.control('Resume').waitFor()
    const after = (await queue.getSchedule('<b>leap'))!
    t.strictSame([after.job, after.flow, after.isPaused], [before.job, before.flow, true])
    t.equal(await queue.cancel(after.lastRun!.jobId), true)
    await tab.control('Delete').click()
    await tab.submit('Delete schedule')
    await tab.page.getByText('No schedules yet').waitFor()
    t.same(await queue.listSchedules(), [])
  },

  async 'sees that the last run of a schedule has failed, and follows it to its job' (t, { tab, queue }) {
    const { page } = tab
    const [name, topic] = ['monthly-statements-for-customers', 'customer-statement-mails']
    await queue.setSchedule(name, { topic, body: '' }, { cron: '30 9 29 FEB *', timeZone: 'America/Los_Angeles' })
    const id = await queue.triggerSchedule(name)
    await queue.bury((await queue.reserve(topic, { timeout: '90s' }))!, { error: hostile('smtp') })
    await tab.visit('/ui/schedules')
    await page.getByRole('cell', { name: 'failed' }).waitFor()
    const cutOff = `[...document.querySelectorAll('.table, th, td, .wrapped')]
      .filter(part => part.scrollWidth > part.clientWidth || part.scrollHeight > part.clientHeight + 2)
      .map(part => part.textContent)`
    t.same(await page.evaluate(cutOff), [])
    await tab.control(name).click()
    await checkText(t, page.getByRole('dialog'), shown('smtp'))
    await tab.control(`job ${id}`).click()
    await checkText(t, page.getByRole('dialog'), 'Planned for', name)
    await page.locator('.stats > div', { hasText: /^Failed1/ }).waitFor()
    await queue.deleteSchedule(name)
  },

  async 'finds the buried child that fails a flow, retries it, and limits its tube' (t, { tab, queue }) {
    const children = ['cat', 'dog', 'owl'].map(body => ({ topic: 'resize', body, key: hostile('key') }))
    const root = await queue.putFlow({ topic: 'albums', body: 'pets', children })
    const reserve = async () => (await queue.reserve('resize', { timeout: '90s' }))!
    await queue.complete(await reserve(), hostile('result'))
    const dog = await reserve()
    await queue.bury(dog, { error: hostile('error') })
    await tab.go('Jobs', 'albums', 'pets')
    const table = tab.page.getByRole('table', { name: 'Children' })
    await checkText(t, table, shown('result'), shown('error'))
    await table.getByRole('link').first().click()
    await tab.control(`Retry job ${dog.id}`).click()
    await tab.submit('Retry')
    t.same([(await queue.peek(dog.id))?.state, (await queue.status(root)).state], ['ready', 'pending'])

    await reserve()
    await tab.control('resize').click()
    await tab.control('Limits and keys').click()
    await tab.control('Edit limits').click()
    await tab.fill({ 'Key concurrency': '1', Rate: '500', Period: '1m', 'Key rate': '90', 'Key period': '2s' })
    await tab.submit('Save')
    t.has(await queue.limits('resize'), { keyConcurrency: 1, rate: 500, per: 60_000, keyRate: 90, keyPer: 2000 })
    await checkText(t, tab.page.getByRole('main'), 'Limited by key concurrency', shown('key'))
  },

  async 'releases the slots of a topic' (t, { tab, client, createTopic }) {
    await createTopic('parcels')
    const message = { topic: 'parcels', value: 'packed' }
    const { offset } = await client.orderedProducer().sendOrdered({ orderKey: 'anna', message })
    await client.admin().deleteRecords('parcels', { 0: offset + 1 })
    await tab.go('Topics', 'parcels', 'Partitions', 'Release slots')
    await tab.fill({ 'Type the name to confirm': 'parcels' })
    await tab.submit('Release slots')
    t.equal(await tab.page.getByRole('status').innerText(), 'Released 1 slot.')
  },

  async 'searches for a job, reads its stack trace, cancels it while it runs, and pauses its tube' (t, { tab, queue }) {
    const id = await queue.put('films', '{"film":1541815603606036481,"speed":1.0}', {
      idempotencyKey: 'cut/7',
      keep: '1h'
    })
    await queue.put('films', 'trailer')
    const reserve = async () => (await queue.reserve('films', { timeout: '90s' }))!
    await queue.release(await reserve(), { error: new Error(hostile('codec')) })
    const running = await reserve()
    await tab.go('Jobs', 'films')
    await tab.control('trailer').waitFor()
    await tab.page.getByLabel('Contains').fill('CODEC')
    await tab.control('Search').click()
    await tab.control('trailer').waitFor({ state: 'detached' })
    await tab.control(`Cancel job ${id}`).waitFor()

    await tab.control('Find by idempotency key').click()
    await tab.fill({ 'Idempotency key': 'cut/7' })
    await tab.submit('Find')
    const drawer = tab.page.getByRole('dialog')
    await checkText(t, drawer.getByRole('group', { name: 'Stack trace' }), shown('codec'), 'tasks.integration.test.ts')
    await checkText(t, drawer, '1541815603606036481', '1.0', 'cut/7')
    await tab.control(`Cancel job ${id}`, drawer).click()
    await tab.submit('Cancel job')
    t.equal((await queue.status(id)).state, 'cancelled')
    await t.rejects(queue.touch(running), { code: 'NOT_RESERVED' })

    for (const verb of ['Pause', 'Resume']) {
      await tab.control(verb).click()
      await tab.submit(verb)
      t.equal(await queue.isPaused('films'), verb === 'Pause')
    }
    await tab.control('Put job').click()
  },

  async 'finds ten failed jobs, and retries three selected ones and then all' (t, { tab, queue, buryJob }) {
    const { page } = tab
    await queue.put('mails', 'sent')
    const sent = (await queue.reserve('mails', { timeout: '90s' }))!
    const ids: number[] = []
    while (ids.length < 10) ids.push(await buryJob('mails', `mail ${ids.length}`))
    await queue.complete(sent)
    await tab.go('Jobs', 'mails', 'Failed 10')
    await page.locator('.stats > div', { hasText: /^Completed1/ }).waitFor()
    await page.getByLabel('Select all listed jobs').check()
    await tab.control('Retry 10 jobs').waitFor()
    for (const id of ids.slice(3)) await page.getByLabel(`Select job ${id}`, { exact: true }).uncheck()
    await tab.audit()
    await tab.control('Retry 3 jobs').click()
    await tab.submit('Retry')
    t.same((await queue.peekBatch('mails', 'ready', 10)).map(({ id }) => id), ids.slice(0, 3))
    await tab.control('Failed 7').waitFor()
    await page.getByText('No jobs selected').waitFor()
    await tab.control('Retry all failed').click()
    await tab.submit('Retry')
    await tab.control('Ready 10').click()
    t.has(await queue.stats('mails'), { ready: 10, buried: 0 })
    t.notMatch(await page.locator('body').innerText(), /kick/i)
  },

  async 'promotes and deletes selected jobs, and learns of one that has changed meanwhile' (t, { tab, queue }) {
    const { page } = tab
    const [delayed, taken] = [await queue.put('posts', 'a', { delay: '3d' }), await queue.put('posts', 'b')]
    await tab.go('Jobs', 'posts')
    await page.getByLabel('Select all listed jobs').check()
    await tab.control('Promote 1 job').click()
    await tab.submit('Promote')
    await tab.control('Delete 1 job').waitFor()
    await page.getByLabel('Select all listed jobs').check()
    await tab.control('Delete 2 jobs').click()
    const running = (await queue.reserve('posts', { timeout: '90s' }))!
    tab.expectError(/status of 409 .*\/jobs$/)
    await tab.confirmChanged('Delete')
    await tab.submit('Delete')
    t.equal((await queue.peek(running.id))?.state, 'reserved')
    t.equal(await queue.peek(running.id === taken ? delayed : taken), undefined)
  },

  async "lists a tenant's jobs, follows one to its end, and deletes it to free its key" (t, { tab, queue }) {
    const { page } = tab
    const once = { key: 'anna', idempotencyKey: 'march', keep: '1h' } as const
    const id = await queue.put('payslips', 'for march', once)
    await queue.put('payslips', 'for ben', { key: 'ben' })
    await tab.go('Jobs', 'payslips')
    await tab.control('for ben').waitFor()
    await page.getByLabel('Fairness key').fill('anna')
    await tab.control('Search').click()
    await tab.control('for ben').waitFor({ state: 'detached' })
    await tab.control('Ready 1').waitFor()
    await tab.control(`Delete job ${id}`).click()
    await queue.complete((await queue.reserve('payslips', { timeout: '90s' }))!, 'paid')
    tab.expectError(/status of 409 .*\/delete\?/)
    t.match(await tab.confirmChanged('Delete job'), /record and result are removed/)
    await page.keyboard.press('Escape')
    await tab.control('Done 1').click()
    await tab.control('for march').click()
    const drawer = page.getByRole('dialog')
    await checkText(t, drawer, 'done', 'for march', 'paid', 'anna', 'Put at', 'Started at', 'Ended at')
    await tab.control(`Delete job ${id}`, drawer).click()
    await tab.submit('Delete job')
    t.not(await queue.put('payslips', 'corrected', once), id)
  },

  async 'searches the waiting jobs while a worker finishes the matches' (t, { tab, queue }) {
    const { page } = tab
    const [, other] = [await queue.put('letters', 'for anna'), await queue.put('letters', 'for ben')]
    await tab.visit('/ui/jobs/letters?state=ready&text=anna')
    await tab.control('for anna').waitFor()
    await queue.complete((await queue.reserve('letters', { timeout: '90s' }))!)
    await page.getByText('No matches').waitFor()
    await page.getByLabel('Contains').fill(` ${other} `)
    await tab.control('Ready').click()
    await tab.control('for ben').waitFor()
    await tab.control('Jobs', page.getByRole('main')).last().click()
    await tab.control('Ready 1').waitFor()
    t.equal(await page.getByLabel('Contains').inputValue(), '')
  },

  async 'sees no alarm for a paused schedule whose runs wait' (t, { tab, queue }) {
    await queue.put('rest', 'a')
    await queue.setSchedule('resting', { topic: 'rest', body: '' }, { every: '1s', overlap: 'wait' })
    await queue.pauseSchedule('resting')
    // The first run is long overdue, as after a pause of some length.
    await tab.page.route('**/tubes/rest/schedules', async route => {
      const json = await (await route.fetch()).json()
      json.items[0].nextRuns[0].atMs -= 3_600_000
      await route.fulfill({ json })
    })
    await tab.visit('/ui/jobs/rest/schedules')
    await tab.control('resting').click()
    await tab.page.getByText('Next runs if it is resumed').waitFor()
    t.notMatch(await tab.page.locator('body').innerText(), /overdue|\d \w+ late/)
    await tab.page.unrouteAll({ behavior: 'wait' })
    await queue.deleteSchedule('resting')
  },

  async 'retries a job' (t, { tab, queue, buryJob }) {
    const [kept, kicked] = [await buryJob('thumbnails', 'rug.heic'), await buryJob('thumbnails', 'lamp.heic')]
    await tab.go('Jobs', 'thumbnails', `Retry job ${kicked}`)
    await tab.submit('Retry')
    t.same([(await queue.peek(kept))?.state, (await queue.peek(kicked))?.state], ['buried', 'ready'])
    await tab.control(`Retry job ${kicked}`).waitFor({ state: 'detached' })
    await tab.audit()
  },

  async 'redrives the dead letters of one error' (t, { tab, client, createTopic }) {
    await createTopic('payments')
    const errors = ['card 17 was declined', 'the bank is closed', 'card 4711 was declined']
    await client.producer().sendBatch(errors.map(value => ({ topic: 'payments', value })))
    const dead = async () => (await lettersSoFar(client, 'billing', 'payments')).map(({ value }) => String(value))
    const paid = new Set<string>()
    let isMended = false
    const consumer = client.retryingConsumer({ group: 'billing', topics: ['payments'], retry: { maxRetries: 0 } })
    const running = consumer.forEach(({ value }) => {
      if (!isMended) throw new Error(String(value))
      paid.add(String(value))
    })
    await until(async () => (await dead()).length === errors.length)
    isMended = true
    await tab.go('Dead letters', /^Redrive the letters with .*card # was declined/)
    await tab.action.getByText('2 letters').waitFor()
    await tab.submit('Redrive')
    await until(() => paid.size === 2)
    t.same(paid, new Set([errors[0], errors[2]]))
    t.same(await dead(), [errors[1]])
    await tab.page.getByText('1 dead letter of payments').waitFor()
    await tab.audit()
    await consumer.close()
    await running
  },

  async 'adds a user, who is refused what it was not granted' (t, scene) {
    const { tab, client, browser, origin, address, folder, createTopic } = scene
    const password = 'a password for alice'
    await Promise.all([createTopic('news'), createTopic('salaries')])
    await client.producer().send({ topic: 'news', value: 'lunch is ready' })
    await tab.go('Access', 'Add user')
    await tab.fill({ Name: 'alice', Password: password })
    await tab.submit('Add')
    await tab.control('Grant rights to alice').click()
    await tab.fill({ 'Resource name': 'news' })
    await tab.submit('Add')
    await using asAlice = new RingMQ({ brokers: address, timeout: '90s', ...folder.login('alice', password) })
    await until(async () => (await asAlice.admin().listTopics()).length > 0)
    t.same((await asAlice.admin().listTopics()).map(({ name }) => name), ['news'])

    const alice = await Tab.open(t, browser, origin)
    alice.expectError(/status of 403 .*\/api\/v1\/topics\/news\/messages\/batch\?/)
    await alice.logIn('alice', password)
    await alice.go('Topics')
    await alice.page.getByLabel('Filter topics').waitFor()
    await alice.loaded()
    t.same(await alice.page.getByRole('table', { name: 'Topics' }).getByRole('link').allInnerTexts(), ['news'])
    await alice.control('news').click()
    await alice.page.getByText('lunch is ready').waitFor()
    await alice.control('Produce message').click()
    await alice.action.getByText('This needs Write on Topic “news”').waitFor()
    await alice.fill({ Value: 'lunch is cancelled' })
    await t.rejects(alice.submit('Produce'), /^Refused\..*Write/s)
    await alice.control('Back').click()
    await alice.go('Access')
    await alice.page.getByText('You may not see this').waitFor()
    await alice.audit()
    await using reader = client.reader({ topic: 'news' })
    const { messages } = await reader.fetch({ partition: 0, offset: 0 })
    t.same(messages.map(({ value }) => String(value)), ['lunch is ready'])
    await alice.control('Log out').click()
    await alice.control('Log in').waitFor()
    await alice.audit()
  },

  async 'denies a prefix, and neither replaces a user nor brings one back' (t, { tab, client }) {
    const [admin, principal] = [client.admin(), 'User:bob']
    await admin.setUser('bob', { password: 'first' })
    await admin.createAcls([{
      principal,
      operation: 'Read',
      resourceType: 'Group',
      resourceName: 'all*',
      patternType: 'literal'
    }])
    tab.expectError(/status of 40[49] .*\/api\/v1\/users\/bob\b/)
    await tab.go('Access', 'Add user')
    await tab.fill({ Name: 'bob', Password: 'second' })
    await t.rejects(tab.submit('Add'), /The user bob exists already/)
    await tab.control('Back').click()
    await tab.control('Grant rights to bob').click()
    await tab.action.getByLabel('Permission').selectOption('deny')
    await tab.fill({ 'Resource name': 'ord*' })
    await tab.submit('Add')
    const denials = async () => await admin.listAcls({ principal, permission: 'deny' })
    await eventually(t, denials, [{ resourceName: 'ord', patternType: 'prefixed' }])
    await tab.control('Delete bob').click()
    await tab.action.getByText('Group all* (literal)').waitFor()
    t.notMatch(await tab.action.getByRole('table').innerText(), 'deny')
    await tab.control('Back').click()
    await tab.control('Password of bob').click()
    await tab.fill({ 'New password': 'third' })
    await tab.action.getByLabel('Open connections').selectOption('keep')
    await admin.deleteUser('bob')
    await t.rejects(tab.submit('Change password'), /There is no user bob/)
    await tab.control('Back').click()
  },

  async 'shows hostile messages, names and errors as text' (t, { tab, client, createTopic, buryJob }) {
    const [topic, main, drawer] = ['hostile', tab.page.getByRole('main'), tab.page.getByRole('dialog')]
    await createTopic(topic)
    const headers = { [hostile('header')]: hostile('content'), binary: notUtf8 }
    const message = { topic, key: hostile('key'), value: hostile('value'), headers }
    const [sent] = await client.producer().sendBatch([message, { topic, key: notUtf8, value: notUtf8 }])
    await tab.go('Topics', topic)
    await checkText(t, main, shown('key'), shown('value'), '\uFFFD\uFFFD<img src=x>')
    await tab.control(String(sent!.offset)).click()
    await checkText(t, drawer, ...['key', 'value', 'header', 'content'].map(shown), notUtf8.toString('base64'))
    await tab.control('Close').click()
    await tab.control(/^binary/).click()
    await checkText(t, drawer, 'not UTF-8', 'ff fe 3c 69 6d 67')
    await tab.control('Close').click()

    await client.deadLetters({ topic, group: hostile('group'), retry: { maxRetries: 0 } })
      .handleFailedMessage({ ...message, partition: 0, offset: sent!.offset }, { errorMessage: hostile('error') })
    await tab.go('Dead letters')
    await checkText(t, main, shown('group'), shown('error'))
    await tab.control(/^Inspect: <img/).click()
    await main.getByRole('table', { name: 'Dead letters' }).getByRole('link').click()
    await checkText(t, drawer, shown('error'), shown('value'))
    await tab.control('Close').click()

    await buryJob(hostile('tube'), hostile('body'))
    await tab.go('Jobs', shown('tube'), shown('body'))
    await checkText(t, drawer, shown('tube'), shown('body'))
    await tab.control('Close').click()
    await until(async () => await tab.page.title() === `${shown('tube')} · RingMQ`)
  },

  async 'exports no cell that a spreadsheet would take for a formula' (t, { tab, client, createTopic }) {
    const formulas = ['=1+1', '+1', '-1', '@SUM(A1)', '\t=1', '\r=1', ' =1', '＝1']
    await createTopic('formulas')
    await client.producer().sendBatch(formulas.map(value => ({ topic: 'formulas', key: value, value })))
    await tab.go('Topics', 'formulas', 'Export')
    await tab.control('CSV').click()
    const [download] = await Promise.all([tab.page.waitForEvent('download'), tab.control('Download').click()])
    const lines = (await text(await download.createReadStream())).split('\r\n').slice(1, -1)
    t.same(
      lines.map(line => line.slice(line.indexOf('"'))),
      formulas.map(formula => `"'${formula}",text,"'${formula}",text,"[]"`).reverse()
    )
  },

  async 'lets no page of another origin read or change anything' (t, { tab, folder, origin, topicNames }) {
    // Another port of the same host is the same site, so the browser sends the cookie along. The form's body is JSON.
    const server = createServer(await folder.serverCertificate(), (_request, response) => {
      response.setHeader('content-type', 'text/html').end(`
        <iframe src="${origin}/ui/topics"></iframe>
        <form method="post" enctype="text/plain" action="${origin}/api/v1/topics">
          <input name='{"name":"' value='","name":"by-form"}'>
          <button>Win a prize</button>
        </form>`)
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const foreign = await tab.page.context().newPage()
    t.teardown(async () => {
      await foreign.close()
      server.close().closeAllConnections()
    })
    const create = `fetch('${origin}/api/v1/topics', {
      method: 'POST', mode: 'no-cors', credentials: 'include', body: '{"name":"by-fetch"}'
    }).then(({ status }) => status, () => 0)`
    const read = `fetch('${origin}/api/v1/topics', { credentials: 'include' }).then(() => true, () => false)`
    await foreign.goto(`https://127.0.0.1:${(server.address() as AddressInfo).port}/`)
    t.match(await foreign.frameLocator('iframe').locator('body').innerText(), 'cannot embed')
    t.equal(await foreign.evaluate(read), false)
    await foreign.evaluate(create)
    const [response] = await Promise.all([
      foreign.waitForResponse(response => response.request().isNavigationRequest()),
      foreign.getByRole('button').click()
    ])
    t.equal(response.status(), 403)
    t.match(await response.request().allHeaders(), { cookie: /ringmq/ })
    t.same((await topicNames()).filter(name => name.startsWith('by-')), [])
    // The console's own page may send the very same requests.
    t.same([await tab.page.evaluate(read), await tab.page.evaluate(create)], [true, 200])
  },

  async 'works with the keyboard alone, in the dark theme' (t, { tab, topicNames }) {
    const { keyboard } = tab.page
    const hasFocus = async (name: string) => await tab.control(name).and(tab.page.locator(':focus')).count() > 0
    const press = async (name: string, key = 'Tab'): Promise<void> => {
      await tab.control(name).waitFor()
      for (let left = 100; left > 0 && !await hasFocus(name); left--) await keyboard.press(key)
      t.ok(await hasFocus(name), name)
      await keyboard.press('Enter')
    }
    const background = async () => await tab.page.evaluate('getComputedStyle(document.body).backgroundColor')
    await tab.visit('/ui')
    const light = await background()
    await press('Switch between light and dark', 'Shift+Tab')
    t.not(await background(), light)
    await tab.audit()
    await press('Topics', 'Shift+Tab')
    await press('Create topic')
    await tab.action.waitFor()
    await tab.audit()
    await keyboard.press('Escape')
    await until(async () => await hasFocus('Create topic'))
    await keyboard.press('Enter')
    await tab.action.waitFor()
    const reopen = `(async () => {
      document.querySelector('dialog').requestClose()
      for (let left = 10; left > 0; left--) await null
      document.activeElement.click()
      await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)))
      return document.querySelector('dialog')?.open
    })()`
    t.equal(await tab.page.evaluate(reopen), true, 'a dialog that is reopened at once stays open')
    await keyboard.type('typed\n')
    await tab.page.getByText('No messages yet').waitFor()
    await tab.audit()
    await until(async () => (await topicNames()).includes('typed'))
  },

  async 'finds a blocked key, and skips its message' (t, { tab, client, browser, origin }) {
    const admin = client.admin()
    await blockGroup(t, client, hostile('anna'))
    const keysIn = ({ page }: Tab): Locator => page.getByRole('table', { name: 'Blocked keys' })
    await tab.go('Consumer groups')
    const row = tab.page.getByRole('row', { name: 'accounts' })
    await row.getByText('Failing').waitFor()
    t.notMatch(await row.innerText(), 'Stable')
    await tab.control('accounts').click()
    await checkText(t, keysIn(tab), shown('anna'), 'transfers/0 at 1', 'Failing for', `fails for ${shown('anna')}`)
    await tab.audit()

    const right = { principal: 'User:watcher', operation: 'Describe' } as const
    await admin.setUser('watcher', { password: 'a long password' })
    await admin.createAcls([
      { ...right, resourceType: 'Group', resourceName: 'accounts' },
      { ...right, resourceType: 'Topic', resourceName: 'transfers' }
    ])
    const watcher = await Tab.open(t, browser, origin)
    watcher.expectError(/status of 403/)
    await watcher.logIn('watcher', 'a long password', '/ui/groups/accounts')
    await checkText(t, keysIn(watcher), 'Not readable', 'transfers/0 at 1')
    await watcher.control('Skip offset 1 of transfers/0').click()
    await watcher.action.getByText('You may not see this').nth(1).waitFor()
    t.notMatch(await watcher.page.content(), 'anna')
    await watcher.visit('/ui/topics/transfers')
    await watcher.page.locator('.stats > div', { hasText: /^Messages6$/ }).waitFor()

    await tab.control('Skip offset 1 of transfers/0').click()
    await checkText(t, tab.action, 'Last error', 'A dead letter will be kept', 'transfers.accounts.dlq')
    const part = async (name: string) => await tab.action.getByRole('group', { name, exact: true }).innerText()
    t.same([await part('Key'), await part('Value')], [shown('anna'), 'x'])
    await tab.action.getByLabel('Store no dead letter').check()
    await tab.action.getByText('No dead letter will be kept').waitFor()
    await tab.action.getByLabel('Store no dead letter').uncheck()
    await tab.audit()
    await tab.submit('Skip message')
    await keysIn(tab).waitFor({ state: 'detached' })
    t.match(await Array.fromAsync(client.deadLetters({ group: 'accounts', topic: 'transfers' }).list()), [{
      offset: 1
    }])

    await tab.control('Settings').click()
    await tab.control('Edit share.delivery.count.limit').click()
    await tab.fill({ Value: '1' })
    await tab.submit('Save')
    t.match(await admin.getGroupConfig('accounts'), { 'share.delivery.count.limit': '1' })
  },

  async 'sees a retrying consumer fail, and counts its messages' (t, { tab, client, createTopic }) {
    const { page } = tab
    const topic = 'invoices-of-the-european-web-shops-with-a-long-name'
    await createTopic(topic, 3)
    for (const key of 'abcd') {
      await client.producer().transaction(tx => tx.send({ topic, partition: 0, key, value: key }))
    }
    const retry = { initialDelay: '1h', maxDelay: '1h' } as const
    const consumer = client.retryingConsumer({ group: 'ledger', topics: [topic], retry, onError: () => {} })
    const running = consumer.forEach(({ key }) => {
      if (String(key) === 'b') throw new Error('the ledger is closed')
    })
    t.teardown(async () => await Promise.all([consumer.close(), running]))
    await tab.go('Consumer groups')
    await page.getByRole('row', { name: 'ledger' }).getByText('Failing').waitFor()
    t.same(await cutIn(page.getByRole('row', { name: 'ledger' })), [])
    await tab.control('ledger').click()
    await page.getByText('A message has failed, and waits for another attempt').waitFor()
    const retryRows = page.getByRole('table', { name: 'Partitions' }).getByRole('row', { name: '.retry' })
    const showAll = page.getByLabel('Show 2 empty retry partitions')
    await showAll.waitFor()
    t.match(await retryRows.allInnerTexts(), { length: 1, 0: /Failing/ })
    await tab.audit()
    await showAll.check()
    await retryRows.nth(2).waitFor()

    await tab.go('Topics', topic)
    await page.locator('.stats > div', { hasText: /^Messages4$/ }).waitFor()
  },

  async 'reads the state of a failed job, its whole error, and when a delayed job is due' (t, { tab, queue }) {
    const { page } = tab
    const error = 'the printer on the second floor has neither paper nor toner'
    const id = await queue.put('labels', 'a')
    await queue.bury((await queue.reserve('labels', { timeout: '90s' }))!, { error })
    await queue.put('labels', 'b', { delay: '3d' })
    await tab.go('Jobs', 'labels')
    await page.getByRole('row', { name: 'delayed' }).getByText(/^in (3 d|2 d 23 h)$/).waitFor()
    const row = page.getByRole('row', { name: error })
    t.match(await row.innerText(), /\bburied\b/)
    t.same(await cutIn(row), [])
    await tab.control(String(id)).click()
    await page.getByText('Why this job failed').waitFor()
  },

  async 'works on a phone' (t, { browser, origin, folder, queue, buryJob }) {
    const id = await buryJob('invoices', 'for anna')
    const tab = await Tab.open(t, browser, origin, phone)
    const width = async () => await tab.page.evaluate('document.documentElement.scrollWidth')
    await tab.logIn('admin', folder.adminPassword)
    t.equal(await width(), phone.viewport.width)
    await tab.audit()
    await tab.control('Menu').tap()
    await tab.go('Jobs', 'invoices', 'for anna')
    await tab.page.getByText('Why this job failed').waitFor()
    t.equal(await width(), phone.viewport.width)
    await tab.control(`Retry job ${id}`, tab.page.getByRole('dialog')).tap()
    await tab.submit('Retry')
    t.equal((await queue.peek(id))?.state, 'ready')
  }
}

t.test('the console', needsChromium, async t => {
  const scene = await openScene(t)
  for (const [name, task] of Object.entries(tasks)) {
    await t.test(name, async t => {
      // A task that has failed may have left a dialog open.
      if (await scene.tab.page.getByRole('dialog').count() > 0) await scene.tab.visit('/ui')
      await task(t, scene)
      t.same(scene.tab.problems.splice(0), [], 'no error, violation or finding')
    })
  }
})
