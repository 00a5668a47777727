/** What an import must refuse, because its copy would be partial. Each check needs the shop's Kafka at rest. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { runProgram } from '../../support/process-stats.ts'
import { waitMsMax } from '../../system/stream-processors/rig.ts'
import { allow, type Right } from '../../system/stream-processors/security.ts'
import { importerRights } from './importer.ts'
import type { Move } from './move.ts'

const denying = (...denied: Parameters<typeof allow>): Right[] => [
  ...importerRights,
  ...allow(...denied).map(right => ({ ...right, permission: 'deny' as const }))
]
const without = (...missing: [string, string]): Right[] =>
  importerRights.filter(({ resourceType, operation }) => !isDeepStrictEqual([resourceType, operation], missing))

/** The rights of each user, and what the refusal must name. */
const partialLogins: Readonly<Record<string, readonly [readonly Right[], RegExp]>> = {
  'hidden-topic': [denying('Topic', 'shop-stock', 'All'), /shop-stock/],
  'hidden-group': [denying('Group', 'shop-billing', 'All'), /shop-billing/],
  'hidden-empty-topic': [denying('Topic', 'shop-unused', 'Describe'), /shop-unused/],
  'hidden-share-group': [denying('Group', 'shop-workers', 'Describe'), /shop-workers/],
  'no-messages': [denying('Topic', 'shop-payments', 'Read'), /shop-payments.*Read/],
  'no-settings': [denying('Topic', 'shop-stamped', 'DescribeConfigs'), /shop-stamped/],
  'no-groups': [without('Group', 'Describe'), /Describe.*group/i],
  'no-cluster': [without('Cluster', 'Describe'), /Describe.*cluster/i],
  'no-quotas': [without('Cluster', 'DescribeConfigs'), /DescribeConfigs.*cluster/i]
}

/** @param count  how many of the logins are tried; all by default */
export async function refusesPartialLogins ({ kafka, importer }: Move, count?: number): Promise<void> {
  for (const [user, [rights, cause]] of Object.entries(partialLogins).slice(0, count)) {
    await kafka.addUser(user, rights)
    await importer.refuses(cause, [], { user })
  }
}

export async function refusesWriter ({ kafka, importer }: Move): Promise<void> {
  const stopped = new AbortController()
  const send = async (): Promise<unknown> =>
    await kafka.client.producer().send({ topic: 'shop-stamped', value: 'late' })
  await send()
  const write = async (): Promise<void> => {
    while (!stopped.signal.aborted) await Promise.all([send(), sleep(20)])
  }
  await Promise.all([
    write(),
    importer.refuses(/written.*shop-stamped/, ['--final'], { meanwhile: send }).finally(() => stopped.abort())
  ])
}

/** Neither of these clients changes anything during the run. */
export async function refusesIdleClients ({ kafka: { client }, importer }: Move): Promise<void> {
  await client.producer({ transactionalId: 'forgotten' }).transaction(async transaction => {
    await transaction.send({ topic: 'shop-unused', value: 'open' })
    await importer.refuses(/transactions are open \(forgotten\)/, ['--final'])
  })
  await using consumer = client.consumer({ group: 'forgotten', topics: ['shop-unused'] })
  await new Promise((resolve, reject) => {
    consumer.forEach(resolve).catch(reject)
  })
  await importer.refuses(/members.*forgotten/, ['--final'])
}

/** With these settings and ZooKeeper, Kafka 3 still writes the format that a topic asks for. */
export const oldFormatSettings = ['inter.broker.protocol.version=2.8']
const oldFormats = ['0.9.0', '0.10.2']

/** Leaves an old message at offset 0 of a topic for each format, and upgrades the broker to `settings`. */
export async function writeOldFormats ({ kafka }: Move, settings: readonly string[]): Promise<void> {
  for (const [format, version] of oldFormats.entries()) {
    const name = `format-${format}`
    await kafka.client.admin().createTopic({ name, partitions: 1, config: { 'message.format.version': version } })
    await runProgram('kcat', ['-P', '-b', kafka.plainAddresses[0]!, '-t', name], {
      input: 'old\n',
      withinMs: waitMsMax
    })
  }
  await kafka.stop(0, 'SIGTERM')
  await kafka.start(0, settings)
}

/** Deletes the old messages after each refusal, so that the rest of their topics can move. */
export async function refusesOldFormats ({ kafka: { client }, importer }: Move): Promise<void> {
  for (const format of oldFormats.keys()) {
    const topic = `format-${format}`
    await client.producer().send({ topic, value: 'new' })
    const cause = new RegExp(`partition 0 of ${topic} has message format ${format} at offset 0`)
    await importer.refuses(cause, ['--exclude', `format-${1 - format}`])
    await client.admin().deleteRecords(topic, { 0: 1 })
  }
}
