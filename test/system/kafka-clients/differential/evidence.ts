/**
 * Saves what is needed to explain a consumer that has stopped, while it still stands there. A broker does not show its
 * fetch sessions. But if a new fetch at the consumer's position gets records, the fault lies in the session or in the
 * client, and the client's log tells which.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { apis } from '../../../../src/protocol/apis.ts'
import { ClusterClient } from '../../../support/cluster-client.ts'
import type { System } from './pair.ts'

const answerMs = 10_000
/** How long the consumers get to print their state. */
const dumpMs = 5000
const pages = ['/cluster/status', '/api/v1/connections?limit=1000', '/metrics']

/** Writes the file `evidence-TOPIC-on-SYSTEM.txt`. A request that fails is recorded, and is not retried. */
export async function saveEvidence (folder: string, { brokers, consumers }: System, name: string): Promise<void> {
  const client = new ClusterClient({ addresses: brokers.addresses, answerMs })
  const sections = [new Date().toISOString()]
  const record = async (title: string, read: () => Promise<unknown>): Promise<void> => {
    const value = await read().catch(String)
    sections.push(
      `== ${title}\n${typeof value === 'string' ? value : inspect(value, { depth: null, breakLength: 120 })}`
    )
  }
  const topics = <T>(partition: T) => [{ name, partitions: [{ ...partition, index: 0 }] }]
  const states = consumers.map(consumer => consumer.dump(name))
  for (const state of states) await record(`consumer ${state.group}`, async () => state)
  for (const address of brokers.addresses) {
    await record(`${address}: metadata`, () => client.metadataFrom(address, [name]))
    await record(
      `${address}: open transactions`,
      () => client.call(address, apis.describeProducers, 0, { topics: [{ name, partitionIndexes: [0] }] })
    )
    for (const { group, isolationLevel, position } of states) {
      await record(`${address}: a new fetch for ${group} at ${position}`, () =>
        client.call(address, apis.fetch, 12, {
          maxWaitMs: 0,
          minBytes: 1,
          isolationLevel,
          topics: topics({ fetchOffset: position, partitionMaxBytes: 1 << 16 })
        }))
      await record(`${address}: group ${group}`, async () => [
        await client.call(address, apis.describeGroups, 5, { groups: [group] }),
        await client.call(address, apis.offsetFetch, 7, { groupId: group, topics: [{ name, partitionIndexes: [0] }] })
      ])
    }
    for (const page of brokers.name === 'RingMQ' ? pages : []) {
      const signal = AbortSignal.timeout(answerMs)
      await record(
        `${address}: ${page}`,
        async () => await (await fetch(`http://${address}${page}`, { signal })).text()
      )
    }
  }
  await Promise.all([client.close(), sleep(dumpMs)])
  await writeFile(join(folder, `evidence-${name}-on-${brokers.name}.txt`), `${sections.join('\n\n')}\n`)
}
