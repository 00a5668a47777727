/** Opens and closes consumers of the SDK in a checkout: ROOT BROKERS TOPIC GROUP. See host.ts. */
import { writeSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type * as Sdk from '../../../../src/index.ts'

const [root, brokers, topic, group] = process.argv.slice(2) as [string, string, string, string]
const { RingMQ } = await import(join(root, 'src/client/index.ts')) as typeof Sdk
const closers = new Map<string, () => Promise<void>>()

async function consume (name: string, groupProtocol: 'classic' | 'consumer', settings: URLSearchParams): Promise<void> {
  const report = (event: string): number => writeSync(1, `${Date.now()} ${name} ${event}\n`)
  const reporter = (event: string) => (topics: readonly Sdk.AssignedTopic[]): void => {
    for (const partition of topics.flatMap(({ partitions }) => partitions)) report(`${event} ${partition}`)
  }
  const read = ({ partition, value }: Sdk.ConsumedMessage): number => report(`read ${partition} ${value}`)
  const options = {
    group,
    topics: [topic],
    groupProtocol,
    onAssigned: reporter('assigned'),
    onRevoked: reporter('revoked')
  }
  const client = new RingMQ({ brokers })
  closers.set(name, async () => {
    await client.close()
    report('closed')
  })
  // A member of the SDK is static if it has a fixed transactional id.
  const transactionalId = settings.get('group.instance.id') ?? undefined
  const copies = settings.has('transactional.id')
  if (!copies && transactionalId === undefined) return await client.consumer(options).forEach(read)
  await client.transactionalConsumer({ ...options, transactionalId }).forEach((message, transaction) => {
    read(message)
    if (copies) transaction.send({ topic: `${topic}-copies`, value: `${message.partition} ${message.value}` })
  })
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, name, protocol, ...settings] = line.split(' ') as [string, string, 'classic' | 'consumer']
  if (command === 'open') consume(name, protocol, new URLSearchParams(settings.join('&')))
  else closers.get(name)!()
}
