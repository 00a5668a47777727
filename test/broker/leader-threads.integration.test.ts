/** On which threads a broker of a cluster runs the partitions that it is to lead, with the real supervisor. */
import t from 'tap'
import type { PartitionSpec } from '../../src/actors/controller/partition-spec.ts'
import type { Message } from '../../src/base/effect.ts'
import type { TopicId } from '../../src/base/ids.ts'
import type { Logger } from '../../src/base/logging/logger.ts'
import { partitionName } from '../../src/broker/actor-specs.ts'
import { partitionPlacer } from '../../src/broker/partitions/partition-placer.ts'
import { groupsTopic, internalConfig } from '../../src/protocol/domain/internal-topics.ts'
import { stoppedBeforeStart } from '../../src/runtime/actors/actor-lifecycle.ts'
import type { Placer } from '../../src/runtime/program.ts'
import { nodeScheduler } from '../../src/runtime/actors/scheduler.ts'
import { Supervisor } from '../../src/runtime/threads/supervisor.ts'
import { until } from '../support/until.ts'

t.test('each of three threads gets a third of the partitions that one of three brokers leads', async t => {
  const program = new URL('../runtime/threads/program-thread.ts', import.meta.url)
  const supervisor = await Supervisor.start({
    threads: 3,
    program,
    init: { board: new SharedArrayBuffer(256) },
    gateway: { type: 'network' }
  })
  t.teardown(async () => await supervisor.close())
  // That program has no partitions, and where an actor goes does not depend on its type.
  const placer = { place: async (name, spec) => await supervisor.place(name, { ...spec, type: 'echo' }) } as Placer
  const topicId = 'a'.repeat(32) as TopicId
  const specs = Array.from(
    { length: 27 },
    (_, partition) =>
      ({
        topicId,
        partition,
        voters: [0, 1, 2].map(i => 1 + (partition + i) % 3),
        mayBegin: true
      }) as unknown as PartitionSpec
  )
  const { place } = partitionPlacer(placer, { later: () => () => {} }, console as unknown as Logger, {
    exists: async () => false,
    remove: async () => {}
  })
  t.match(await new Promise<Message>(resolve => place(topicId, specs).run(resolve)), { kind: 'partitions-placed' })
  const threads = specs.filter(({ voters }) => voters[0] === 1).map(({ partition }) =>
    supervisor.threadOf(partitionName(topicId, partition))
  )
  t.strictSame(threads.sort(), [0, 0, 0, 1, 1, 1, 2, 2, 2])
})

t.test('new partitions fill the active threads first, and those with files go to all threads', async t => {
  const program = new URL('../runtime/threads/program-thread.ts', import.meta.url)
  const supervisor = await Supervisor.start({ threads: 3, program, init: { board: new SharedArrayBuffer(256) } })
  t.teardown(async () => await supervisor.close())
  const placer = { place: async (name, spec) => await supervisor.place(name, { ...spec, type: 'echo' }) } as Placer
  const topicId = 'a'.repeat(32) as TopicId
  const countsOf = async (
    length: number,
    threads: number,
    hasFiles = false,
    config = {},
    initial = [1]
  ): Promise<number[]> => {
    const files = { exists: async () => hasFiles, remove: async () => {} }
    const packing = { where: () => ({ threads, actorsMax: 4 }), startThreads: async () => {} }
    const { place } = partitionPlacer(placer, nodeScheduler, console as unknown as Logger, files, undefined, packing)
    const names = Array.from({ length }, (_, partition) => partitionName(topicId, partition))
    const specs = names.map((_, partition) => ({ topicId, partition, config, initial, voters: [1], mayBegin: true }))
    place(topicId, specs as unknown as PartitionSpec[]).run(() => {})
    await until(() => names.every(name => supervisor.threadOf(name) !== undefined))
    const counts = [0, 1, 2].map(thread => names.filter(name => supervisor.threadOf(name) === thread).length)
    for (const name of names) await supervisor.remove(name)
    return counts
  }
  t.strictSame(await countsOf(4, 1), [4, 0, 0])
  t.strictSame(await countsOf(4, 2), [2, 2, 0])
  t.strictSame(await countsOf(6, 1), [4, 2, 0], 'the first thread is full')
  t.strictSame(await countsOf(18, 1), [6, 6, 6], 'all threads are full')
  t.strictSame(await countsOf(3, 1, true), [1, 1, 1])
  t.strictSame(await countsOf(3, 1, false, internalConfig(groupsTopic)), [1, 1, 1], 'coordinators are never packed')
  t.strictSame(await countsOf(3, 1, false, {}, []), [1, 1, 1], 'added replicas copy on all threads')
})

t.test('a partition that cannot open does not hold up the others of its topic', async t => {
  const starts = [new Promise(() => {}), Promise.resolve(7)]
  const placer = { place: async () => await starts.shift() } as unknown as Placer
  const files = { exists: async () => true, remove: async () => {} }
  const { place } = partitionPlacer(placer, nodeScheduler, console as unknown as Logger, files)
  const specs = [0, 1].map(partition => ({ partition, voters: [1] })) as unknown as PartitionSpec[]
  const posted: Message[] = []
  place('a'.repeat(32) as TopicId, specs).run(message => posted.push(message))
  await until(() => posted.length > 0)
  t.hasStrict(posted, [{ kind: 'partitions-placed', partitions: [1], actors: [7] }])
})

t.test('a stop while partitions are opening is not logged as an error', async t => {
  const logged: unknown[] = []
  const logger = { error: ({ error }: { error: Error }) => logged.push(error.message) } as unknown as Logger
  for (const message of [stoppedBeforeStart, 'no disk']) {
    const placer = { place: async () => await Promise.reject(new Error(message)) } as unknown as Placer
    const { place } = partitionPlacer(placer, nodeScheduler, logger, {
      exists: async () => true,
      remove: async () => {}
    })
    const specs = [{ partition: 0, voters: [1] }] as unknown as PartitionSpec[]
    await new Promise(resolve => place('a'.repeat(32) as TopicId, specs).run(resolve))
  }
  t.same(logged, ['no disk'])
})
