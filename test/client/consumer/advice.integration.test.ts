/** What a program is told about plausible mistakes with consumers, and whether that advice works. */
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { openScene } from './incremental-kit.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)
t.jobs = 10
const { address } = await openBroker(t)
const warnings: string[] = []
t.capture(process, 'emitWarning', (text: string) => warnings.push(text))

async function warningsWith (part: string): Promise<string[]> {
  await until(() => warnings.some(text => text.includes(part)))
  return warnings.filter(text => text.includes(part))
}

t.test('a deserializer that never settles causes a warning', async t => {
  const { send, start } = await openScene(t, address, 1)
  await send('a')
  start({ deserializers: { value: () => new Promise<Buffer>(() => {}) } })
  t.match(await warningsWith('has not settled'), [/the value at offset 0 in partition 0/])
})

t.test('only a pattern that matches nothing causes a warning', async t => {
  const { name, start } = await openScene(t, address, 1)
  start({ topics: [new RegExp(`^${name}$`), /^typo/] })
  t.match(await warningsWith('matches no topic'), [/typo/])
})

t.test('errors name the mistake', async t => {
  const { name, client, send, start } = await openScene(t, address, 1)
  await send('a')
  await t.rejects(start({ topics: ['^o.*'] }).running, { code: 'INVALID_TOPIC_EXCEPTION', message: /must be a RegExp/ })
  const value = (_: Buffer, { topic }: { topic: string }) => topic
  await t.rejects(start({ retries: 0, deserializers: { value } as never }).running, /withContext/)
  await t.rejects(client.admin().resetOffsets(name, { topic: name, partitions: [], to: 'latest' }), /an empty list/)
})

t.test('the brokers accept the settings that are advised for a short sessionTimeout', async t => {
  const { client, start } = await openScene(t, address, 1)
  const advice: string = await start({ group: 'hasty', sessionTimeout: '2s', retries: 0 }).running.catch(String) ?? ''
  const settings = Array.from(advice.matchAll(/(\S+) to (\d+)/g), match => match.slice(1))
  t.equal(settings.length, 2)
  await client.admin().alterGroup('hasty', Object.fromEntries(settings))
  await start({ group: 'hasty', sessionTimeout: '2s' }).owns(1)
  await t.rejects(start({ group: 'patient', sessionTimeout: '1h', retries: 0 }).running, /from 1000 to 1800000/)
})

t.test('deleting the retry topic discards the retries that wait', async t => {
  const { name, client, send, member } = await openScene(t, address, 1)
  const [{ options }, attempts] = [member(), [] as string[]]
  const fail = async (value: string, count: number): Promise<void> => {
    await using consumer = client.retryingConsumer({ ...options, retries: 1, retry: { initialDelay: '2s' } })
    consumer.forEach(message => {
      attempts.push(String(message.value))
      throw new Error('no mail server')
    })
    await send(value)
    await until(() => attempts.filter(one => one === value).length >= count)
  }
  await fail('a', 1)
  await client.admin().resetOffsets(name, { to: 'latest' })
  await client.admin().deleteTopic(`${name}.${name}.retry`)
  attempts.length = 0
  await fail('b', 2)
  t.same(attempts, ['b', 'b'])
})
