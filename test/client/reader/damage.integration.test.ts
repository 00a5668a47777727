/** One bit changes on a broker's disk, at offset 3 of partition 0. Everything that reads messages must notice. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { apiOf } from '../../console/api/kit.ts'
import { until } from '../../support/until.ts'
import { connect } from '../consumer-kit.ts'

const topic = 'orders'
const options = { dataDir: await temporaryFolder(t) }
const first = await openBroker(t, options)
const writer = connect(t, first)
await writer.admin().createTopic({ name: topic, partitions: 2, config: { 'cleanup.policy': 'compact' } })
for (const [partition, values] of [['a', 'b', 'c', 'pay 100', 'later'], ['other']].entries()) {
  for (const value of values) await writer.producer().send({ topic, partition, key: value[0]!, value })
}
await writer.close()
await first.close()

// After the restart, the broker has checked its newest segments, and has no messages in memory.
const broker = await openBroker(t, { ...options, httpConsole: 'auto' })
const client = connect(t, broker)
await client.reader({ topic }).fetch({ partition: 0, offset: 0 })
const file = globSync(`${options.dataDir}/topics/*/*.log`).find(file => readFileSync(file).includes('pay 100'))!
const bytes = readFileSync(file)
bytes[bytes.indexOf('pay 100') + 4]! ^= 8
writeFileSync(file, bytes, { flag: 'r+' })

const intact = ['a', 'b', 'c', 'other']
const damage = { code: 'CORRUPT_MESSAGE', message: /partition 0 of orders has a corrupt batch at offsets 3 to 3/ }
const member = (group: string) => ({ group, topics: [topic], retries: 0, onError: () => {} })
const cli = async (...args: string[]) => await runHere(t, [...args, '--broker', broker.address])
const skip = async (group: string) =>
  await cli('group', 'reset-offsets', group, '--topic', `${topic}:0`, '--to-offset', '4', '--execute')

type See = (message: { readonly value: Buffer | null }) => void
const slowly = (see: See): See => async message => see(await setImmediate(message))
const reads: Record<string, (see: See) => Promise<unknown>> = {
  run: see => client.consumer(member('run')).run(messages => messages.forEach(see)),
  forEach: see => client.consumer(member('each')).forEach(slowly(see)),
  'a loop': async see => {
    for await (const message of client.consumer(member('loop'))) see(message)
  },
  'a transactional consumer': see =>
    client.transactionalConsumer({ ...member('once'), transactionalId: 'once' }).run(messages => messages.forEach(see)),
  'a reader': async see => {
    for await (const message of client.reader({ topic })) see(message)
  }
}

for (const [name, read] of Object.entries(reads)) {
  t.test(`${name} gets the earlier messages and the other partition, and then fails`, async t => {
    const seen: string[] = []
    await t.rejects(read(({ value }) => seen.push(String(value))), damage)
    t.same(seen.sort(), intact)
  })
}

t.test('a group stays at the damage until its offset is reset', async t => {
  await t.rejects(reads['forEach']!(() => t.fail('a message came again')), damage)
  t.equal((await skip('each')).code, 0)
  await using consumer = client.consumer(member('each'))
  t.same((await consumer.poll('2m')).map(({ value }) => String(value)), ['later'])
})

type OnError = (error: unknown) => void
const reporters = {
  retrying: (onError: OnError) => client.retryingConsumer({ ...member('retrying'), onError }),
  share: (onError: OnError) => client.shareConsumer({ ...member('share'), onError }),
  'ordered share': (onError: OnError) => client.shareConsumer({ ...member('ordered'), orderBy: 'key', onError })
}

for (const [name, open] of Object.entries(reporters)) {
  t.test(`the ${name} consumer reports the damage, and gets the intact messages`, async t => {
    const seen: string[] = []
    const errors: unknown[] = []
    const consumer = open(error => errors.push(error))
    const handler = slowly(({ value }) => seen.push(String(value)))
    const running = consumer.forEach(handler)
    await until(() => errors.length > 0 && seen.length >= intact.length)
    await consumer.close()
    await running
    t.match(errors[0], { code: damage.code, message: /partition 0 of orders .* at offsets? 3\b/ })
    t.same(seen.sort(), intact)
  })
}

t.test('a share group continues after a reset', async t => {
  t.equal((await skip('share')).code, 0)
  const { promise, resolve } = Promise.withResolvers<string>()
  await using consumer = client.shareConsumer(member('share'))
  consumer.forEach(({ value }) => resolve(String(value)))
  t.equal(await promise, 'later')
})

t.test('a single fetch ends before the damage, and the next one fails', async t => {
  const reader = client.reader({ topic })
  t.equal((await reader.fetch({ partition: 0, offset: 0 })).nextOffset, 3)
  await t.rejects(reader.fetch({ partition: 0, offset: 3 }), damage)
})

t.test('a table does not load', async t => {
  await t.rejects(client.table({ topic }).ready(), damage)
})

t.test('the command prints the intact messages, and fails', async t => {
  const { code, stdout, stderr } = await cli('consume', topic, '--from', 'earliest')
  t.same(stdout.trim().split('\n').sort(), intact)
  t.match(stderr, damage.message)
  t.equal(code, 8)
})

t.test('a search says that it is incomplete, and an export fails', async t => {
  const api = apiOf(broker.address)
  await until(async () => (await api('GET /topics')).status === 200)
  const { json } = await api(`GET /topics/${topic}/messages?from=earliest`)
  t.equal(json.items.length, intact.length)
  t.match(json.incomplete, [{ code: damage.code, detail: damage.message }])
  t.match((await api(`GET /topics/${topic}/partitions/0/messages/3`)).json, { detail: damage.message })
  t.match((await api(`GET /topics/${topic}/messages/export`)).json, { code: damage.code, detail: damage.message })
})
