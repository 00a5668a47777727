/** Exchanges messages with confluent-kafka's three serializers through Apicurio Registry, in Chromium and the CLI. */
import { execFile } from 'node:child_process'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { connect } from '../../client/consumer-kit.ts'
import type { OutageProxy } from '../../support/outage-proxy.ts'
import { pythonEnvironment } from '../../system/kafka-clients/python/environments.ts'
import { apiOf } from '../api/kit.ts'
import { openBrowser, Tab } from '../../system/browser/kit.ts'
import { classpathOf, compileProgram } from '../../system/stream-processors/libraries.ts'
import { until } from '../../support/until.ts'
import { confluentPath } from './apicurio.ts'
import { framed } from './registry-kit.ts'

const [id, price] = ['9223372036854775807', '12345678901234567890.10']
const order = `{"id":${id},"price":"${price}","at":"2026-12-31T18:00:00.123456Z","customer":{"name":"Zoë"}}`
const orders = Object.entries({ avro: order, json: order, protobuf: order.replace(id, `"${id}"`) })

async function windowed (keys: readonly Buffer[]): Promise<Buffer[]> {
  const classes = await compileProgram(join(import.meta.dirname, 'WindowKeys.java'), 'ecosystem')
  const java = [...lightJavaFlags, '-cp', classes + delimiter + await classpathOf('ecosystem'), 'WindowKeys']
  const { stdout } = await promisify(execFile)('java', [...java, ...keys.map(key => key.toString('hex'))])
  return stdout.trim().split('\n').map(line => Buffer.from(line, 'hex'))
}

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
    const subjects = ['--subject', `${topic}-value`, '--key-subject', `${topic}-key`]
    if (topic !== 'json') subjects.push('--message-type', 'Order')
    t.match(await cli('produce', `${topic}-back`, json, '--key', 'cli', ...subjects), { code: 0, stderr: /^$/ })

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
    // Python's deserializer demands six bytes, even if the id is in a header.
    await tab.fill({ Key: 'console', Value: json })
    await tab.action.getByLabel('Place of the id').selectOption('header')
    await tab.submit('Produce')
    t.equal(await cells.nth(1).textContent(), json, 'the live tail shows it')
  }
  const lines = orders.flatMap(([topic]) =>
    ['cli', 'Zoë', 'console'].map(key => `${topic} ${key} ${id} ${price} 2026-12-31 18:00:00.123456+00:00 Zoë\n`)
  )
  t.equal(await confluent('read'), lines.join(''))

  await tab.control(/^Produce/).click()
  await tab.action.getByLabel('Format').selectOption('null')
  await tab.fill({ Key: 'gone', 'Subject of the key': 'protobuf-key' })
  await tab.submit('Produce')
  t.equal((await cli('consume', 'protobuf-back', '--decode', '--with-keys', '--from', '3')).stdout, '"gone"\n')

  // Each order now serves as a key, to which Kafka Streams adds its windows.
  const stored = await Array.fromAsync(orders, async ([topic]) => {
    const { json } = await apiOf(broker.address)(`GET /topics/${topic}/messages?as=base64`)
    return Buffer.from(json.items[0].value.base64, 'base64')
  })
  await connect(t, broker).producer().sendBatch(
    (await windowed(stored)).map(key => ({ topic: 'hourly', key, value: '1' }))
  )
  const typed = `{"customer": {"name": "Zoë"}, "at": "2026-12-31 19:00:00.123456+01", "price": "${price}", "id": ${id}}`
  const windows = ['', '#7', '/2026-01-01T00:01:00.000Z'].map(more => `2026-01-01T00:00:00.000Z${more}`)
  t.same(await cli('consume', 'hourly', '--with-keys', '--key', typed), {
    code: 0,
    stdout: orders.flatMap(([, json]) => windows.map(window => `${json}@${window}\t1\n`)).join(''),
    stderr: ''
  })
  const query = `key=${encodeURIComponent(typed)}`
  await until(async () => (await apiOf(broker.address)(`GET /topics/hourly/messages?${query}`)).json.items.length === 9)
  await tab.visit(`/ui/topics/hourly?${query}`)
  await page.getByText('9 messages found in all 9 offsets').waitFor()
  await cells.last().click()
  await page.getByText(`followed by ${windows[0]}`).waitFor()
  await tab.control('Resend').click()
  await tab.action.getByLabel('Send a tombstone').check()
  await tab.submit('Send copy')
  t.equal((await cli('consume', 'hourly', '--with-keys', '--from', '9')).stdout, `${order}@${windows[0]}\n`)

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
  await page.getByText('1 message could not be searched').waitFor()
  await page.getByText('0 messages found in 2 of 3 offsets').waitFor()
}
