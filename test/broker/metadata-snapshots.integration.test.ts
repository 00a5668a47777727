/** A cluster whose metadata log does not reach back to its beginning any more. */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { metadataGroupKey } from '../../src/actors/controller/options.ts'
import { until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'
import { openClient } from './kit.ts'
import { append, batchOf, createTopic, deleteTopic } from './requests.ts'

const files = async (brokers: Brokers, index: number, ending: string): Promise<string[]> =>
  (await readdir(join(brokers.dataDir(index), 'topics', metadataGroupKey))).filter(name => name.endsWith(ending))
    .toSorted()
const folders = async (brokers: Brokers, index: number): Promise<string[]> =>
  await readdir(join(brokers.dataDir(index), 'topics'))

t.test("a returning broker installs the leader's snapshot, and each restarts from its own", async t => {
  const brokers = await Brokers.three(t, {
    // The deletions are not retried, so no stall may replace the controller.
    raftElectionRtt: 100,
    raftControllerSnapshotFreq: 5,
    raftCompactionOverhead: 0,
    logSegmentBytes: 1024,
    defaultReplicationFactor: 3
  })
  const client = await openClient(t, brokers.running.get(0)!)
  const kept = await createTopic(client, 'kept', 2)
  const gone = await createTopic(client, 'gone', 2)
  await until(
    async () => (await folders(brokers, 2)).filter(name => name.startsWith(kept) || name.startsWith(gone)).length === 4,
    'all hold both'
  )
  await brokers.stop(2)
  // The stopped broker may have been the controller. A creation waits until its successor accepts changes.
  await createTopic(client, 'later')
  t.equal(await deleteTopic(client, 'gone'), 0)
  // The stopped broker's own last segment would not do: if that is full, the next one continues its log without a gap.
  const before = [...await files(brokers, 0, '.log'), ...await files(brokers, 1, '.log')].toSorted().at(-1)!
  await until(async () => {
    await createTopic(client, 'busy')
    await deleteTopic(client, 'busy')
    return (await files(brokers, 0, '.log'))[0]! > before && (await files(brokers, 1, '.log'))[0]! > before
  }, 'the log has moved on')
  await brokers.start(2)
  await brokers.live()
  await until(async () => {
    const held = await folders(brokers, 2)
    return held.some(name => name.startsWith(kept)) && !held.some(name => name.startsWith(gone))
  }, 'it keeps what it is to hold, and nothing else')
  t.ok((await files(brokers, 2, '.log'))[0]! > before, 'it has begun anew')
  t.ok((await files(brokers, 2, '.snapshot')).length > 0)

  await Promise.all([0, 1, 2].map(async index => await brokers.stop(index)))
  await Promise.all([0, 1, 2].map(async index => await brokers.start(index)))
  await brokers.live()
  const clients = await Promise.all([0, 1, 2].map(async index => await openClient(t, brokers.running.get(index)!)))
  await until(async () => {
    const responses = await Promise.all(clients.map(async client => await append(client, 'kept', 0, batchOf(['a']))))
    return responses.some(({ errorCode }) => errorCode === 0)
  }, 'one of them leads and takes writes')
  await t.rejects(createTopic(clients[2]!, 'kept'), /36/, 'it knows of it')
})
