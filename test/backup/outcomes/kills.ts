/**
 * Kills a single broker under transactions of both protocols, and salvages a copy of its folder. A restore and a replay
 * of that salvage must have the same committed messages as a plain restart, and the restore the same offsets. The
 * restarted broker is the next round's victim.
 */
import assert from 'node:assert/strict'
import { cp, mkdtempDisposable, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { committedBatches } from '../../../src/backup/replay/committed-batches.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { finishSalvage } from '../../../src/backup/salvage/finish.ts'
import { storedTopic } from '../../../src/backup/salvage/stored-topic.ts'
import { Survivor } from '../../../src/backup/salvage/survivor.ts'
import { uploadSurvivor } from '../../../src/backup/salvage/upload.ts'
import { RingMQ } from '../../../src/index.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { readTopic } from '../../compat/0.1.0-second/contents.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { RawClient } from '../../support/raw-client.ts'
import { createTopic, deleteTopic, recordsIn } from '../../broker/requests.ts'
import { accepted, Teller } from './teller.ts'

const partitionCount = 4
const ids = ['older', 'newer'].flatMap(protocol => [1, 2, 3, 4].map(number => `${protocol}-${number}`))

export interface Round {
  readonly messages: number
  /** How many commit markers the kill has kept from the partitions and groups. */
  readonly missingMarkers: number
}

/** @param restoreEvery  a restore starts a second broker, so the rounds between check only what a replay reads */
export async function* killAndSalvage (kills: number, restoreEvery = 1): AsyncGenerator<Round> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'ringmq-salvage-'))
  const [dataDir, scratch] = [join(folder.path, 'data'), join(folder.path, 'round')]
  let broker = await start(dataDir)
  try {
    let tellers = await startTellers(broker)
    for (let round = 0; round < kills; round++) {
      const topic = `ledger-${round}`
      await createTopic(tellers[0]!.client, topic, partitionCount)
      const acknowledged = await transactUntilKilled(broker, tellers, topic, 16 + round % 17)

      const [survivor, restoreFrom] = [join(scratch, 'survivor'), join(scratch, 'store')]
      await cp(dataDir, survivor, { recursive: true, filter: path => !path.endsWith('/lock') })
      const store = await openStore(restoreFrom, { create: true })
      const manifest = await salvage(survivor, store)
      assert.deepEqual(manifest.losses, [])

      broker = await start(dataDir)
      tellers = await startTellers(broker)
      const expected = await read(broker.address, topic)
      for (const value of new Set([...acknowledged, ...expected.values])) {
        assert.equal(expected.values.filter(other => other === value).length, 2, `${value} is whole`)
      }
      assert.deepEqual(await replay(store, manifest, topic), expected.values)
      if (round % restoreEvery === 0) {
        const flags = ['--restore-from', restoreFrom, '--restore-backup', manifest.id]
        const restored = await start(join(scratch, 'restored'), flags)
        assert.deepEqual(await read(restored.address, topic).finally(() => restored.kill()), expected)
      }

      store.close()
      await rm(scratch, { recursive: true })
      await deleteTopic(tellers[0]!.client, topic)
      const missingMarkers = Object.values(manifest.outcomes!).flatMap(({ committed }) => committed).length
      yield { messages: expected.values.length, missingMarkers }
    }
  } finally {
    await broker.kill()
  }
}

const start = async (dataDir: string, flags: string[] = []): Promise<BrokerProcess> =>
  await BrokerProcess.start({ dataDir, flags: ['--threads', '1', '--jobs-port', '0', ...flags] })

const startTellers = async ({ address }: BrokerProcess): Promise<Teller[]> =>
  await Promise.all(ids.map(id => Teller.start(address, id, id.startsWith('newer'))))

/** Kills the broker at the given commit, and returns the values of the acknowledged commits. */
async function transactUntilKilled (broker: BrokerProcess, tellers: Teller[], topic: string, commits: number) {
  const acknowledged: string[] = []
  await Promise.all(tellers.map(async (teller, index) => {
    try {
      for (let step = index; acknowledged.length < commits; step++) {
        const [value, isCommit] = [`${ids[index]}.${step}`, step % 4 !== 0]
        // The partitions vary, so that a partition's last marker does not tell the number of its open transaction.
        for (const partition of [0, 1 + step % (partitionCount - 1)]) await teller.send(topic, partition, value)
        if (step % 3 !== 0) await teller.sendOffset(topic, 1, value)
        await teller.end(isCommit)
        if (isCommit && acknowledged.push(value) === commits) await broker.kill()
      }
    } catch (error) {
      if (acknowledged.length < commits || !teller.client.isClosed) throw error
    }
  }))
  return acknowledged
}

async function salvage (folder: string, store: Store): Promise<Manifest> {
  const survivor = await Survivor.open(folder)
  await uploadSurvivor(survivor, store, () => {}).finally(() => survivor.close())
  return (await finishSalvage(store, undefined, assert.fail)).manifest
}

/** Returns the values that a replay would produce. */
async function replay (store: Store, manifest: Manifest, topic: string): Promise<string[]> {
  const { copies, outcomesOf, committing } = await storedTopic(store, manifest, topic)
  const batches = await Array.fromAsync(
    copies,
    copy => Array.fromAsync(committedBatches(store, copy, outcomesOf(copy), committing))
  )
  return batches.flat().flatMap(recordsIn).map(({ value }) => value)
}

async function read (address: string, topic: string) {
  await using sdk = new RingMQ({ brokers: address, timeout: 60_000 })
  const messages = await readTopic(sdk, topic, 'read-committed')
  const client = await RawClient.connect(address)
  const groups = await Array.fromAsync(ids, groupId => {
    const request = { requireStable: true, groups: [{ groupId, topics: [{ name: topic, partitionIndexes: [0] }] }] }
    return accepted(async () => (await client.call(offsetFetch, 8, request)).groups[0]!)
  }).finally(() => client.close())
  return { values: messages.map(({ value }) => String(value)), offsets: messages.map(({ offset }) => offset), groups }
}
