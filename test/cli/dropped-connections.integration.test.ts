/** Commands that wait for a long time outlive a router that forgets their connections. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { openBroker } from '../broker/kit.ts'
import { OutageProxy } from '../support/outage-proxy.ts'
import { type Running, startRingmq } from './kit.ts'
import { runHere } from './in-process.ts'

t.setTimeout(600_000)

t.test('a piped produce and put, a following consume and a waiting reserve go on', async t => {
  const proxy = await OutageProxy.open(t)
  const broker = await openBroker(t, { advertisedAddr: '127.0.0.1', advertisedPort: proxy.port })
  proxy.targetPort = Number(broker.address.split(':').at(-1))
  const run = async (line: string) => await runHere(t, [...line.split(' '), '--broker', proxy.address])
  await run('topic create log')
  const commands = ['produce log', 'consume log --follow --from earliest', 'jobs reserve shell']
    .map(line => startRingmq([...line.split(' '), '--count', '2', '--broker', proxy.address]))
  commands.push(startRingmq(['jobs', 'put', 'shell', '--broker', proxy.address]))
  t.teardown(() => {
    for (const { child } of commands) child.kill('SIGKILL')
  })
  const codes = Promise.all(commands.map(async ({ child }) => (await once(child, 'close'))[0]))
  const [produce, consume, reserve, put] = commands as [Running, Running, Running, Running]
  for (const text of ['first', 'second']) {
    for (const { child } of [produce, put]) child.stdin!.write(`${text}\n`)
    await Promise.all([consume, reserve].map(async command => await command.until(new RegExp(text))))
    if (text === 'first') proxy.forget('drop')
  }
  put.child.stdin!.end()
  t.strictSame(await codes, [0, 0, 0, 0], commands.map(({ stderr }) => stderr()).join('') || 'all end well')
})

t.test('a command that does not retry waits for a slow response, although other connections are quick', async t => {
  const proxy = await OutageProxy.open(t)
  const broker = await openBroker(t, { advertisedAddr: '127.0.0.1', advertisedPort: proxy.port })
  proxy.targetPort = Number(broker.address.split(':').at(-1))
  proxy.onRequest = bytes => bytes.includes('retention.ms') ? sleep(4500) : undefined
  t.match(await runHere(t, ['cluster', 'defaults', '--set', 'retention.ms=1d', '--broker', proxy.address]), { code: 0 })
})
