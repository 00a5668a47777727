/** Tries what depends on the file system, on local sockets and on signals. Only the client runs in this process. */
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { until } from '../../support/until.ts'
import type { Command, Project, Variables } from './project.ts'

export interface System {
  /** The `ringmq` command on that system. */
  readonly ringmq: Command
  readonly env?: Variables
  /** The folder of the project in which the data and the backups lie. */
  readonly folder?: string
}

/** Names that some file systems reserve, confuse or find too long. */
const awkwardNames = ['CON', 'nul', 'Orders', 'orders', 'dot.', 'x'.repeat(249)]
const [rounds, keys] = [10, 40]

async function read (client: RingMQ, topic: string, count: number): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of client.reader({ topic })) if (values.push(String(value).trim()) === count) break
  return values
}

const lacksFirstRound = (client: RingMQ, topic: string): Promise<boolean> =>
  read(client, topic, 1).then(([value]) => value !== '0', error => {
    // Retention can overtake a reader that has just looked up the first offset.
    if (error.code !== 'OFFSET_OUT_OF_RANGE') throw error
    return false
  })

/** Creates a topic of several segments, in which each key occurs once a round. */
async function fill (client: RingMQ, topic: string): Promise<void> {
  // A compacted topic with such short-lived segments is checked every second. The lag holds its compaction back.
  const config = {
    'segment.bytes': '65536',
    'segment.ms': '1000',
    'cleanup.policy': 'compact,delete',
    'min.compaction.lag.ms': '86400000'
  }
  await client.admin().createTopic({ name: topic, config })
  for (let round = 0; round < rounds; round++) {
    const value = String(round).padEnd(1000)
    await client.producer().sendBatch(Array.from({ length: keys }, (_, key) => ({ topic, key: `k${key}`, value })))
  }
}

export async function testStorage (t: Test, project: Project, { ringmq, env = {}, folder = '.' }: System) {
  const [data, store] = [join(folder, 'data'), join(folder, 'backups')]
  const start = async (...flags: string[]) => {
    const broker = await project.startBroker(t, { ringmq, env, flags })
    const client = new RingMQ({ brokers: broker.address, timeout: '2m' })
    t.teardown(async () => await client.close())
    return { ...broker, client }
  }
  const logFolders = (): string[] => readdirSync(project.path(join(data, 'topics'))).filter(name => name[0] !== '.')
  const numbers = Array.from({ length: 50 }, (_, number) => String(number))
  const checkMessages = async (client: RingMQ, what: string): Promise<void> => {
    const found = await Promise.all(awkwardNames.map(topic => read(client, topic, numbers.length)))
    t.same(found, awkwardNames.map(topic => numbers.map(number => topic + number)), what)
  }

  const killed = await start('--data-dir', data)
  const second = await project.run(
    [...ringmq, 'broker', '--bind-port', '0', '--jobs-port', '0', '--data-dir', data],
    env
  )
  t.match(second.output, 'is in use by another broker', 'a second broker is refused')
  for (const topic of ['compacted', 'trimmed', 'deleted']) await fill(killed.client, topic)
  for (const number of numbers) {
    await killed.client.producer().sendBatch(awkwardNames.map(topic => ({ topic, value: topic + number })))
  }
  await killed.end('SIGKILL')
  // The Finder and the Explorer leave such files in every folder that they show.
  for (const place of ['.', 'meta', 'topics', ...logFolders().map(name => join('topics', name))]) {
    for (const name of ['.DS_Store', `._${'0'.repeat(20)}.log`, 'desktop.ini']) {
      writeFileSync(project.path(join(data, place, name)), 'foreign')
    }
  }

  const broker = await start('--data-dir', data, '--threads', '2')
  const { client, address } = broker
  await checkMessages(client, 'a kill loses nothing')

  const changes = {
    compacted: { 'min.compaction.lag.ms': '0', 'min.cleanable.dirty.ratio': '0.01' },
    trimmed: { 'retention.bytes': '100000' }
  }
  await Promise.all(
    Object.entries(changes).map(async ([topic, config]) => {
      t.equal((await read(client, topic, rounds * keys)).at(-1), String(rounds - 1))
      await client.admin().alterTopic(topic, config)
      await until(async () => await lacksFirstRound(client, topic), `the topic is ${topic} while it is read`)
    })
  )
  await read(client, 'deleted', rounds * keys)
  const before = logFolders()
  await client.admin().deleteTopic('deleted')
  await until(() => logFolders().length < before.length, 'the folder of a topic that was just read is removed')

  const messages = `http://${address}/api/v1/topics/deleted/messages`
  await client.admin().createTopic({ name: 'deleted' })
  t.ok((await fetch(messages, { method: 'POST', body: 'by HTTP' })).ok, "the console's API writes")
  t.match(await (await fetch(messages)).json(), { items: [{ value: { text: 'by HTTP' } }] }, 'and reads')
  t.match(await (await fetch(`http://${address}/ui`)).text(), 'console.js', "the console's page is served")

  await project.output([...ringmq, 'backup', 'create', '--store', store, '--broker', address], env)
  const verified = await project.output([...ringmq, 'backup', 'verify', '--store', store], env)
  const [, id] = /backup (\S+) is intact/.exec(verified)!
  await client.close()
  t.equal(await broker.end('SIGINT'), 0, 'Ctrl-C stops the broker')
  t.notOk(existsSync(project.path(join(data, 'meta/running'))), 'cleanly')
  t.same((await broker.until(/^/) + broker.stderr()).match(/.*("level":"(error|fatal)"|EPERM|Warning).*/g), null)

  const restored = await start('--data-dir', `${data}-restored`, '--restore-from', store, '--restore-backup', id!)
  await checkMessages(restored.client, 'the backup is restored')
  await restored.client.close()
  await restored.end('SIGKILL')
}
