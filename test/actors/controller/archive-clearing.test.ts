/** The active controller clears the archives of deleted topics and ended generations, whatever happens meanwhile. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { clearingLimits } from '../../../src/actors/controller/active/archive-clearing.ts'
import { override } from '../../support/override.ts'
import { Cluster, type ClusterOptions } from './cluster-kit.ts'

const [retryMs, secondAfterMs] = [500, 5000]
const tiered = { 'remote.storage.enable': 'true', 'remote.log.delete.on.disable': 'true' }
const done = { result: { isComplete: true } }
const down = { failure: { problem: 'unavailable', message: 'the store is down' } }

/** @param notesAtOnce  whether the jobs that write manifests succeed without being responded to */
function open (t: Test, options: ClusterOptions = {}, notesAtOnce = true) {
  override(t, clearingLimits, { retryMs, secondAfterMs, foldersMax: 4 })
  const cluster = Cluster.ready(options)
  const isSkipped = ({ job }: { job: string }): boolean => notesAtOnce && job !== 'remove'
  const ask = (kind: string, topic: object) => {
    const correlation = cluster.leader!.ask({ kind, topics: [topic], validateOnly: false, timeoutMs: 5000 })
    cluster.settle()
    return cluster.leader!.respond(correlation)?.results[0]
  }
  const create = (name: string, config: object = tiered) =>
    ask('create-topics', { name, partitions: 1, replicas: 1, config })
  const remove = (name: string) => ask('delete-topics', { name, id: null })
  return {
    cluster,
    create,
    remove,
    /** Creates and deletes a topic, and returns its folder. */
    ended: (): string => `${remove(create('a').name).id}-1/`,
    turn: (value: string) =>
      ask('alter-configs', {
        topic: 'a',
        replace: false,
        changes: [{ name: 'remote.storage.enable', operation: 'set', value }]
      }),
    /** Ends the oldest removal, and returns its folder. */
    respond: async (outcome: object = done): Promise<string | undefined> => {
      const { removals } = cluster.leader!
      while (removals.some(isSkipped)) {
        removals.splice(removals.findIndex(isSkipped), 1)[0]!.end(done)
        await nextTurn()
        cluster.settle()
      }
      const removal = removals.shift()
      removal?.end(outcome)
      await nextTurn()
      cluster.settle()
      return removal?.folder
    },
    listed: () => cluster.nodes.flatMap(({ entries }) => [...entries.machine.state.endedArchives.keys()])
  }
}

for (const [name, options] of Object.entries({ 'a cluster': {}, 'a single broker': { founders: 1, alone: true } })) {
  t.test(`${name} clears a deleted topic at once and a day later, and then forgets it`, async t => {
    const { cluster, create, remove, ended, respond, listed } = open(t, options)
    remove(create('plain', {}).name)
    const folder = ended()
    t.equal(await respond({ result: { isComplete: false } }), folder)
    t.equal(await respond(), folder)
    cluster.advance(secondAfterMs - retryMs)
    t.equal(await respond(), undefined)
    cluster.advance(2 * retryMs)
    t.equal(await respond(), folder)
    t.same(listed(), [])
  })
}

t.test('tiering is turned off and on again before the old folder is cleared', async t => {
  const { create, remove, turn, respond } = open(t)
  const { id } = create('a')
  for (const value of ['true', 'false', 'false', 'true']) turn(value)
  t.same([await respond(), await respond()], [`${id}-1/`, undefined])
  remove('a')
  t.equal(await respond(), `${id}-3/`)
})

t.test('a deletion is decided but never committed', async t => {
  const { cluster, create, remove, ended, respond } = open(t)
  ended()
  await respond()
  create('b')
  cluster.replicates = false
  remove('b')
  cluster.advance(2 * retryMs)
  t.equal(await respond(), undefined)
})

t.test('the store keeps refusing one folder', async t => {
  const { cluster, ended, respond } = open(t)
  const [locked, other] = [ended(), ended()]
  for (let tries = 0; tries < 2; tries++) {
    t.same([await respond(down), await respond()], [locked, undefined], 'a failure is followed by a pause')
    cluster.advance(retryMs)
  }
  t.same([await respond(), await respond()], [other, locked])
})

t.test('the controller changes during the first clearing, and restarts from a snapshot before the second', async t => {
  const { cluster, create, ended, respond, listed } = open(t, { compaction: { changesMax: 1, overhead: 0 } })
  const folder = ended()
  cluster.elect(2)
  t.equal(await respond(), folder)
  create('b')
  cluster.stop(3)
  cluster.restart(3)
  cluster.elect(3)
  t.equal(await respond(), undefined)
  cluster.advance(secondAfterMs + retryMs)
  t.equal(await respond(), folder)
  t.same(listed(), [])
})

t.test('a removal of an earlier term ends after its broker has become the controller again', async t => {
  const { cluster, ended, respond } = open(t)
  const folder = ended()
  cluster.elect(2)
  cluster.elect(1)
  await respond()
  await respond(down)
  cluster.advance(retryMs)
  t.equal(await respond(), folder)
})

t.test('topics come and go while the store hangs', async t => {
  const { create, ended, respond } = open(t)
  const folders = new Set(Array.from({ length: 4 }, ended))
  t.match(create('b').errorMessage, /must wait until the archives of 4 former topics have been removed/)
  t.equal(create('plain', {}).errorCode, 0)
  for (let step = 0; step < 8; step++) folders.delete((await respond())!)
  t.equal(folders.size, 0)
  t.equal(create('b').errorCode, 0)
})

const graceMs = 4 * retryMs
/** Only one broker has set the grace, and it is not the controller. */
const withGrace = (t: Test) => {
  const retention = { retentionMs: -1, retentionBytes: -1, isSuspended: false, graceMs }
  const site = open(t, { change: member => member === 3 ? { retention } : {} }, false)
  return { ...site, request: () => site.cluster.leader!.removals[0]?.request }
}

t.test('a topic is deleted before its name is noted, and another broker has set the grace', async t => {
  const { cluster, ended, respond, request } = withGrace(t)
  const folder = ended()
  const topic = { topic: 'a', partitions: 1, config: tiered }
  t.same(request(), { folder, topic })
  await respond(down)
  t.has(request().facts, { grace: { setMs: graceMs }, generation: { unwritten: topic, isLast: false } })
  t.same(Object.keys(request().facts.ends), ['topic'])
  await respond({ result: { isComplete: true, manifest: 'first', waitMs: graceMs } })
  cluster.advance(graceMs - retryMs)
  t.equal(request(), undefined)
  cluster.advance(2 * retryMs)
  t.equal(request().facts.seen.manifest, 'first')
  await respond()
  cluster.advance(secondAfterMs + retryMs)
  t.equal(request().facts.generation.isLast, true)
})

t.test('no leader marks where the logs of a deleted topic ended', async t => {
  const { cluster, ended, respond, request } = withGrace(t)
  ended()
  await respond()
  t.equal(request().facts.generation.awaitsLeaders, true)
  for (let tries = 0; tries < 8; tries++) {
    await respond({ result: { isComplete: false, doubtedEnd: 0 } })
    cluster.advance(retryMs)
  }
  t.equal(request().facts.generation.awaitsLeaders, false)
})
