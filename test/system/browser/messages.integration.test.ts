/** A search's form, URL, list and export agree, and messages with a schema are decoded wherever they are shown. */
import { text } from 'node:stream/consumers'
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { connect, numbers } from '../../client/consumer-kit.ts'
import { lamp, lamps, serveRegistry, shop } from '../../console/schemas/registry-kit.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'
import { eventually, until } from '../../support/until.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'

t.test('one broker with a schema registry', needsChromium, async t => {
  const { url } = await serveRegistry(t, shop)
  const broker = await openBroker(t, { threads: 1, httpConsole: 'on', monitorIntervalMs: 5000, schemaRegistryUrl: url })
  const client = connect(t, broker)
  const tab = await Tab.open(t, await openBrowser(t), `http://${broker.address}`)
  const { page } = tab
  const [dialog, box, freshness] = [
    page.locator('dialog'),
    page.getByLabel('Contains'),
    page.locator('.heading .freshness')
  ]
  const fill = async (topic: string, values: ReadonlyArray<string | Buffer>): Promise<void> => {
    await client.admin().ensureTopic({ name: topic, partitions: 1 })
    await client.producer().sendBatch(values.map(value => ({ topic, value })))
  }
  const download = async (): Promise<any[]> => {
    const [file] = await Promise.all([page.waitForEvent('download'), tab.control('Download').click()])
    return (await text(await file.createReadStream())).split('\n').slice(0, -1).map(line => JSON.parse(line))
  }
  await fill('orders', ['{"n":', ...numbers(2500).map(n => `{"n":${n},"name":"${n === '7' ? 'M\\u00fcller' : 'Li'}"}`)])

  await t.test('a filter that is only typed applies to the list and the export', async t => {
    await tab.visit('/ui/topics/orders')
    await box.fill(' Müller ')
    await tab.control('Export').click()
    t.match(await download(), [{ offset: 8 }])
    await page.getByText('1 message found in all').waitFor()
    t.equal(new URL(page.url()).searchParams.get('text'), 'Müller')
    t.match(await freshness.innerText(), /^Results as of/)
  })

  await t.test('the form follows the tab and the history, in Messages and in Jobs', async t => {
    await client.jobs().put('mail', 'receipt')
    for (const [path, name] of [['topics/orders', 'Messages'], ['jobs/mail', 'Jobs']] as const) {
      await tab.visit(`/ui/${path}`)
      await box.fill('nothing')
      await tab.control('Search').click()
      await page.waitForURL(/text=nothing/)
      await tab.control(name, page.locator('.tabs')).click()
      await eventually(t, async () => await box.inputValue(), /^$/, `${name}: the tab empties the box`)
      await page.goBack()
      await eventually(t, async () => await box.inputValue(), 'nothing', `${name}: going back fills it`)
    }
  })

  await t.test('an export has all matches, and says what it lacks or why it fails', async t => {
    await tab.visit('/ui/topics/orders?json=n>=0')
    await tab.control('Export').click()
    t.equal((await download()).length, 2500)
    await dialog.getByText('1 message could not be searched; see offset 0').waitFor()
    await tab.audit()
    await tab.control('First 1,000').click()
    t.equal((await download()).length, 1000)
    await page.getByText('The file has 1,000 messages. More may match').waitFor()

    tab.expectError(/status of 400 .*json=n/)
    await tab.visit('/ui/topics/orders?json=n')
    await tab.control('Export').click()
    await tab.control('Download').click()
    await dialog.getByText('is not a condition').waitFor()
  })

  await t.test('the page refreshes again once a drawer with selected text is closed', async t => {
    await tab.visit('/ui/jobs/mail')
    await tab.control('receipt').click()
    await dialog.locator('pre').first().selectText()
    await eventually(t, async () => await freshness.innerText(), 'text is selected')
    await page.keyboard.press('Escape')
    await client.jobs().put('mail', 'reminder')
    await tab.control('reminder').waitFor()
    t.equal(await freshness.innerText(), 'Live')
  })

  await t.test('the live tail follows a topic that is deleted and created again', async t => {
    await fill('reborn', ['earlier'])
    await tab.visit('/ui/topics/reborn?live=true')
    await page.getByText('Following the topic').waitFor()
    await fill('reborn', ['old'])
    await tab.control('old').waitFor()
    tab.expectError(/status of 40[49] .*\/reborn/)
    await client.admin().deleteTopic('reborn')
    await client.admin().createTopic({ name: 'reborn', partitions: 1 })
    await connect(t, broker).producer().send({ topic: 'reborn', value: 'new' })
    await tab.control('new').waitFor()
    t.same(await page.locator('td a.plain').allInnerTexts(), ['new'])
    t.ok(await page.getByText('The topic was deleted and created again').isVisible())
    await tab.audit()
  })

  for (const topic of ['avro', 'protobuf'] as const) {
    await t.test(`${topic} is decoded in searches, exports, schedules and dead letters`, async t => {
      const { value } = lamps[topic]
      const shown = async (): Promise<string> =>
        (await dialog.locator('pre[aria-label=Value]').innerText()).replace(/\s/g, '')
      await fill(topic, [value, Buffer.from(value.toString('latin1').replace('lamp', 'book'), 'latin1')])
      await tab.visit(`/ui/topics/${topic}?text=${encodeURIComponent('"item":"lamp"')}&json=price=20`)
      await page.getByText('1 message found in all').waitFor()
      t.same(await page.locator('td a.plain').allTextContents(), [lamp])
      await tab.control('Export').click()
      t.match(await download(), [{ value: { decoded: { text: lamp } } }])

      await client.delayedProducer().setSchedule('daily', { topic, value }, { every: '1d' })
      await tab.visit(`/ui/topics/${topic}/schedules`)
      await tab.control('daily').click()
      await eventually(t, shown, lamp, 'the schedule')

      const failed = { topic, partition: 0, offset: 0, key: null, value }
      await client.deadLetters({ topic, group: 'billing', retry: { maxRetries: 0 } })
        .handleFailedMessage(failed, new Error('declined'))
      await until(async () => (await lettersSoFar(client, 'billing', topic)).length === 1)
      await tab.visit(`/ui/dead-letters/${topic}/billing`)
      await page.getByRole('cell', { name: lamp }).waitFor()
      await tab.control('0-0').click()
      await eventually(t, shown, lamp, 'the dead letter')
    })
  }
})
