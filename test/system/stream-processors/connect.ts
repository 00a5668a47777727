/**
 * Distributed Kafka Connect copies a growing file to a topic, exactly once, and the topic to another file, at least
 * once. Its connectors and source offsets are kept only in compacted topics, which the last restart must read.
 */
import assert from 'node:assert/strict'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '../../support/ports.ts'
import { CompactedTopic } from './compacted-topic.ts'
import { examples, javaLogin, type Properties, quickWorker, startJava } from './java.ts'
import type { Program } from './program.ts'
import { type Rig, waitMsMax } from './rig.ts'
import { sinkRights, sourceRights, workerRights } from './rights.ts'
import { feed, follow } from './traffic.ts'

export async function connect (rig: Rig): Promise<string> {
  const { client, folder, size } = rig
  const [input, output] = [join(folder, 'access.log'), join(folder, 'copy.log')]
  await writeFile(input, '')
  await client.admin().createTopic({ name: 'access', partitions: 1 })

  const workerLogin = await javaLogin(rig, 'worker', workerRights)
  const connectorClients = ['producer.override.', 'consumer.override.', 'admin.override.']
  const sourceLogin = await javaLogin(rig, 'file-source', sourceRights, connectorClients)
  const sinkLogin = await javaLogin(rig, 'file-sink', sinkRights, connectorClients)

  const workers: Program[] = []
  let url = ''
  for (let index = 0; index < size.workers; index++) {
    url = `http://127.0.0.1:${await freePort()}`
    const overrides = { ...quickWorker, ...workerLogin, 'bootstrap.servers': rig.brokers, listeners: url }
    const main = 'org.apache.kafka.connect.cli.ConnectDistributed'
    workers.push(
      await startJava(rig, { name: `worker-${index}`, main, example: 'connect-worker.properties', overrides })
    )
  }
  const offsets = await CompactedTopic.open(rig, 'connect-offsets')
  const configs = await CompactedTopic.open(rig, 'connect-configs')
  await CompactedTopic.open(rig, 'connect-status')
  await addConnector(rig, url, 'file-source', sourceLogin)
  await addConnector(rig, url, 'file-sink', { ...sinkLogin, 'consumer.override.session.timeout.ms': '6000' })

  let written = 0
  const stopFeed = feed(rig, async () => await appendFile(input, `<${written++}>\n`))
  let stored = 0
  follow(rig, client, 'access', ({ value }) => assert.equal(value, `<${stored++}>`))
  const isCopied = async (count: number): Promise<void> =>
    await rig.eventually(async () => {
      assert.ok(stored >= count, `the topic has ${stored} of ${count} lines`)
      // A killed sink may not have ended its last line.
      const copied = new Set((await readFile(output, 'utf8')).match(/<\d+>/g))
      for (let line = 0; line < count; line++) assert.ok(copied.has(`<${line}>`), `the copy lacks line ${line}`)
    })
  const progress = async (): Promise<void> => await isCopied(written + 1)

  await progress()
  await rig.killInTurn({ restart: async () => await workers[rig.below(workers.length)]!.restart('SIGKILL'), progress })
  await offsets.becomesClean()
  await configs.endsInHiddenBatch()
  await Promise.all(workers.map(async worker => await worker.stop('SIGTERM')))
  for (const worker of workers) worker.start()
  await progress()
  await stopFeed()
  await isCopied(written)
  return `${written} lines once in the topic, all in the copy, after ${size.kills} kills and a restart of all workers`
}

/** Creates the connector of an example's JSON file. */
export async function addConnector (rig: Rig, url: string, name: string, overrides: Properties): Promise<void> {
  const example = JSON.parse(await readFile(join(examples, `${name}.json`), 'utf8')) as object
  await rig.eventually(async () => {
    const response = await fetch(`${url}/connectors/${name}/config`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ...example, ...overrides }),
      signal: AbortSignal.timeout(waitMsMax)
    })
    assert.ok(response.ok, await response.text())
  })
}
