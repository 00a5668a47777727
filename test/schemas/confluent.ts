/** Exchanges messages with confluent-kafka's three serializers through Apicurio Registry, in Chromium and the CLI. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { openBroker } from '../broker/kit.ts'
import { runHere } from '../cli/in-process.ts'
import { connect } from '../client/consumer-kit.ts'
import type { OutageProxy } from '../support/outage-proxy.ts'
import { pythonEnvironment } from '../clients/python/environments.ts'
import { apiOf } from '../console/api/kit.ts'
import { openBrowser, Tab } from '../console/browser/kit.ts'
import { until } from '../until.ts'
import { confluentPath } from './apicurio.ts'
import { framed } from './registry-kit.ts'

const [id, price] = ['9223372036854775807', '12345678901234567890.10']
const order = `{"id":${id},"price":"${price}","at":"2026-12-31T18:00:00.123456Z","customer":{"name":"Zoë"}}`
const orders = Object.entries({ avro: order, json: order, protobuf: order.replace(id, `"${id}"`) })

/** @param proxy  leads to Apicurio */
export async function exchangeWithConfluent (t: Test, proxy: OutageProxy): Promise<void> {
  const url = `http://${proxy.address}${confluentPath}`
  const broker = await openBroker(t, { threads: 1, httpConsole: 'on', monitorIntervalMs: 5000, schemaRegistryUrl: url })
  const python = await pythonEnvironment('ecosystem-python')
  const confluent = async (action: string): Promise<string> => {
    const args = ['-X', 'utf8', join(import.meta.dirname, 'confluent.py'), action, broker.address, url]
    return (await promisify(execFile)(python, args, { timeout: 300_000 })).stdout
  }
  const cli = async (...args: string[]) =>
    await runHere(t, [...args, '--broker', broker.address, '--schema-registry-url', url, '--timeout', '1m'])
  await confluent('write')

  const tab = await Tab.open(t, await openBrowser(t), `http://${broker.address}`)
  const { page } = tab
  const cells = page.locator('main .table code')
  for (const [topic, json] of orders) {
    const found = await cli('consume', topic, '--decode', '--with-keys', '--key', 'Zoë')
    t.same(found, { code: 0, stdout: `"Zoë"\t${json}\n`, stderr: '' })
    const subjects = ['--subject', `${topic}-value`, '--key-subject', `${topic}-key`, '--message-type', 'Order']
    t.has(await cli('produce', `${topic}-back`, json, '--key', 'cli', ...subjects), { code: 0, stderr: '' })

    // On a busy machine, the first response may come before the schema.
    await until(async () =>
      !(await apiOf(broker.address)(`GET /topics/${topic}/messages`)).text.includes('decodeError')
    )
    for (const condition of [`id=${id}`, `price=${price.slice(0, -1)}`]) {
      await tab.visit(`/ui/topics/${topic}?json=${condition}`)
      await page.getByText('1 message found in all 2 offsets').waitFor()
      t.same(await cells.allTextContents(), ['"Zoë"', json], `${topic}: ${condition}`)
    }
    await cells.last().click()
    t.equal((await page.locator('pre[aria-label=Value]').innerText()).replace(/\s/g, ''), json)
    await tab.control('Resend').click()
    await tab.fill({ Topic: `${topic}-back` })
    await tab.submit('Send copy')

    await tab.visit(`/ui/topics/${topic}-back?live=true&json=id=${id}`)
    await page.getByText('Following the topic').waitFor()
    await tab.control(/^Produce/).click()
    await tab.action.getByLabel('Format').selectOption('subject')
    await tab.fill({ Subject: `${topic}-value`, 'Subject of the key': `${topic}-key`, 'Protobuf message': 'Order' })
    await tab.fill({ Key: 'form', Value: json })
    await tab.submit('Produce')
    t.equal(await cells.nth(1).textContent(), json, 'the live tail shows it')
  }
  const lines = orders.flatMap(([topic]) =>
    ['cli', 'Zoë', 'form'].map(key => `${topic} ${key} ${id} ${price} 2026-12-31 18:00:00.123456+00:00 Zoë\n`)
  )
  t.equal(await confluent('read'), lines.join(''))

  await tab.control(/^Produce/).click()
  await tab.action.getByLabel('Format').selectOption('null')
  await tab.fill({ Key: 'gone', 'Subject of the key': 'protobuf-key' })
  await tab.submit('Produce')
  t.equal((await cli('consume', 'protobuf-back', '--decode', '--with-keys', '--from', '3')).stdout, '"gone"\n')

  await tab.visit('/ui/topics/json')
  await tab.control(/^Produce/).click()
  t.equal(await tab.action.getByLabel('Subject of the key').inputValue(), 'json-key')
  t.equal(await tab.action.getByLabel('Format').inputValue(), 'subject')

  proxy.goSilent()
  t.teardown(() => proxy.recover())
  await connect(t, broker).producer().send({ topic: 'avro', value: framed(99, [8], 'lamp') })
  await tab.visit('/ui/topics/avro')
  await page.getByText('The schema registry has not responded in time.').waitFor()
  t.match(await cells.allTextContents(), ['lamp', 'Bob', 'Bob', 'Zoë', order])
  await tab.visit('/ui/topics/avro?json=id=1')
  await page.getByText('Some messages could not be decoded for the search').waitFor()
}
