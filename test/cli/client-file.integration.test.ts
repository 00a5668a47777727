/** Tests the effect of every key of a client's configuration file. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { once } from 'node:events'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { openBroker } from '../broker/kit.ts'
import { ringmq } from './kit.ts'

interface Client {
  readonly log: string
  readonly run: (
    change?: object
  ) => Promise<{ readonly code: number | null, readonly stdout: string, readonly stderr: string }>
}

/** With the file as the documents have it, but for the address and the log's folder. */
async function openClient (t: Test): Promise<Client> {
  const { address } = await openBroker(t)
  const folder = t.testdir()
  const [path, log] = [join(folder, 'client.json'), join(folder, 'logs', 'client.log')]
  const command = {
    type: 'produce',
    topic: 'test-topic',
    partition: 0,
    message: 'Hello World from Go-Queue!',
    offset: 0,
    count: 5
  }
  return {
    log,
    run: async ({ command: more, ...others }: { command?: object } = {}) => {
      writeFileSync(
        path,
        JSON.stringify({
          broker_addrs: [address],
          timeout: '10s',
          log_file: log,
          command: { ...command, ...more },
          ...others
        })
      )
      const { code, stdout, stderr } = await ringmq(['--config', path])
      return { code, stdout: stdout.toString(), stderr }
    }
  }
}

const consume = { type: 'consume' }
const seen: Readonly<Record<string, (t: Test, client: Client) => Promise<unknown>>> = {
  broker_addrs: async (t, { run }) =>
    t.match(await run({ broker_addrs: ['127.0.0.1:1'] }), { code: Number, stderr: /cannot reach 127\.0\.0\.1:1/ }),
  timeout: async (t, { run }) => {
    const silent = createServer(() => {}).listen(0, '127.0.0.1')
    await once(silent, 'listening')
    t.teardown(() => silent.close())
    const { port } = silent.address() as { port: number }
    t.match(await run({ broker_addrs: [`127.0.0.1:${port}`], timeout: '50ms' }), { stderr: /within 50 ms/ })
  },
  log_file: async (t, { log }) => t.ok(existsSync(log) && readFileSync(log, 'utf8').includes('command done')),
  'command.type': async (t, { run }) =>
    t.match(await run({ command: { type: 'describe-topic' } }), { code: 0, stdout: /^topic test-topic / }),
  'command.topic': async (t, { run }) =>
    t.match(await run({ command: { ...consume, topic: 'none' } }), { stderr: /there is no topic none/ }),
  'command.partition': async (t, { run }) =>
    t.match(await run({ command: { ...consume, partition: 7 } }), { stderr: /partition/ }),
  'command.message': async (t, { run }) =>
    t.match(await run({ command: consume }), { stdout: 'Hello World from Go-Queue!\n'.repeat(5) }),
  'command.offset': async (t, { run }) =>
    t.match(await run({ command: { ...consume, offset: 3 } }), { stdout: /^(.*\n){2}$/ }),
  'command.count': async (t, { run }) => t.match(await run({ command: { ...consume, count: 1 } }), { stdout: /^.*\n$/ })
}

t.test('each key', async t => {
  const client = await openClient(t)
  t.match(await client.run(), { code: 0, stdout: /^produced 5 messages \(130 B\) to test-topic/ })
  for (const [key, see] of Object.entries(seen)) {
    await t.test(key, async t => {
      await see(t, client)
    })
  }
})

t.test('a file that is not named gives the brokers, but no command', async t => {
  const { address } = await openBroker(t)
  const command = { type: 'produce', topic: 'orders', partition: 0, message: 'hello', count: 5 }
  const cwd = t.testdir({ configs: { 'client.json': JSON.stringify({ broker_addrs: [address], command }) } })
  t.match((await ringmq(['produce', 'orders'], { cwd, input: 'a\n' })).stdout.toString(), /^produced 1 message \(1 B/)
  t.match(await ringmq(['topic', 'delete'], { cwd }), { code: 2, stderr: /no topic named/ })
})
