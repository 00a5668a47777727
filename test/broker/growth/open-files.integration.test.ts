/** Brokers with a low limit of open files refuse what they cannot hold, and can use all that they accept. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { RingMQ } from '../../../src/client/ringmq.ts'
import { createPartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { RawClient } from '../../support/raw-client.ts'
import { type Running, startRingmq } from '../../cli/kit.ts'
import { freePort } from '../../support/ports.ts'
import { eventually, until } from '../../support/until.ts'
import { range } from './kit.ts'

const skip = process.platform !== 'linux' && 'the limit is read from /proc'

async function start (t: Test, folder: string, descriptors: number, ...flags: string[]): Promise<[Running, string]> {
  const args = ['broker', '--bind-port', '0', '--jobs-port', '0', '--threads', '1', '--data-dir', folder, ...flags]
  const broker = startRingmq(args, { descriptors })
  t.teardown(async () => await broker.end('SIGKILL'))
  return [broker, /ready on (\S+)/.exec(await broker.until(/ready on .*\n/))![1]!]
}

function clientOf (t: Test, address: string): RingMQ {
  const client = new RingMQ({ brokers: [address], timeout: '120s' })
  t.teardown(async () => await client.close())
  return client
}

t.test('the largest topic that a broker accepts can be written, also after a restart', { skip }, async t => {
  const folder = t.testdir()
  const [broker, address] = await start(t, folder, 256)
  const admin = clientOf(t, address).admin()
  const refusal = String(await admin.createTopic({ name: 'wide', partitions: 110 }).catch((error: unknown) => error))
  t.match(refusal, /room for \d+ more partitions, not 110: its limit of 256 open files.*ulimit -n/)
  const partitions = Number(/room for (\d+)/.exec(refusal)![1]) - 2
  t.ok(partitions > 70, 'three files for each would not fit')
  await admin.createTopic({ name: 'wide', partitions })
  const messages = range(partitions).map(partition => ({ topic: 'wide', partition, value: Buffer.alloc(5000) }))
  for (let round = 0; round < 3; round++) await clientOf(t, address).producer().sendBatch(messages)

  const raw = await RawClient.connect(address)
  const topics = [{ name: 'wide', count: partitions + 10, assignments: null }]
  t.match(
    JSON.stringify(await raw.call(createPartitions, 3, { topics, timeoutMs: 30_000, validateOnly: false })),
    /partitions, not 10:/
  )
  raw.close()
  t.equal(await broker.end('SIGTERM'), 0)
  t.notMatch(broker.stderr(), /EMFILE|connections rejected|disks are lost/)

  const [again, newAddress] = await start(t, folder, 256)
  const metrics = await (await fetch(`http://${newAddress}/metrics`)).text()
  if (!/^ringmq_opening_partitions 0$/m.test(metrics)) {
    await eventually(t, () => again.stderr(), 'still opening', 'ready means open, unless the log says otherwise')
  }
  t.equal((await clientOf(t, newAddress).producer().sendBatch(messages)).length, partitions)
})

t.test('the controller refuses a topic for which another broker has no files', { skip }, async t => {
  const folder = t.testdir()
  const first = `127.0.0.1:${await freePort()}`
  const flags = (name: string, link: string): string[] => [
    '--node-id',
    name,
    '--raft-addr',
    link,
    '--discovery-endpoints',
    first,
    '--raft-election-rtt',
    '100'
  ]
  const [, address] = await start(t, join(folder, 'large'), 1024, ...flags('large', first))
  await start(t, join(folder, 'small'), 256, ...flags('small', `127.0.0.1:${await freePort()}`))
  const admin = clientOf(t, address).admin()
  await until(() => admin.ensureTopic({ name: 'narrow', partitions: 1, replicas: 2 }).then(() => true, () => false))
  await t.rejects(admin.createTopic({ name: 'wide', partitions: 110, replicas: 2 }), /broker small has room for \d+/)
  t.same((await admin.listTopics()).map(({ name }) => name), ['narrow'])
})
