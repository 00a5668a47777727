/**
 * A client that knows the partitions of many message groups: `node --expose-gc bench/loads/ordered-groups.ts
 * '{"port":9092,"topics":200,"groups":100000}'`. It prints what the groups cost this process. The broker is to be
 * looked at from outside.
 */
import { setTimeout } from 'node:timers/promises'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { GroupSlots } from '../../src/client/ordered/group-slots.ts'
import { TopicRouter } from '../../src/client/cluster/topic-router.ts'

export interface GroupsLoad {
  readonly port: number
  readonly topics: number
  /** In all topics the same; 0: the topics are only created. */
  readonly groups: number
}

export interface GroupsCost {
  /** CPU time to find the partition of a group that had a message before. */
  readonly routeUs: number
  /** Of ArrayBuffers, for each topic. On the heap there is little, which the garbage of a start hides. */
  readonly topicBytes: number
}

const restMs = 1000
const requestedMax = 10_000

async function usedBytes (): Promise<number> {
  await setTimeout(restMs)
  // What one collection lets go of may have held something else.
  for (let i = 0; i < 4; i++) globalThis.gc!()
  return process.memoryUsage().arrayBuffers
}

/** @returns the CPU time to find their partitions a second time */
async function placeAll (slots: GroupSlots, topic: string, groups: number): Promise<number> {
  const messages = Array.from({ length: groups }, (_, i) => ({
    topic,
    messageGroup: `customer-${i}`,
    partition: undefined as number | undefined
  }))
  while (!slots.place(messages)) {
    // After these, few groups are left whose slot has no partition.
    const requested = messages.filter(({ partition }) => partition === undefined).slice(0, requestedMax)
    await Promise.all(
      requested.map(async ({ messageGroup }) =>
        await new Promise((resolve, reject) =>
          slots.await(topic, messageGroup, { ordinal: 0, found: resolve, failed: reject })
        )
      )
    )
  }
  const start = process.cpuUsage()
  slots.place(messages)
  const { user, system } = process.cpuUsage(start)
  return user + system
}

async function run ({ port, topics, groups }: GroupsLoad): Promise<GroupsCost> {
  const cluster = new Cluster({ brokers: [{ host: '127.0.0.1', port }], timeoutMs: 60_000 })
  const router = new TopicRouter(cluster)
  const slots = new GroupSlots(router)
  const names = Array.from({ length: topics }, (_, i) => `orders-${i}`)
  for (const name of names) await router.find(name, true)
  const before = await usedBytes()
  let cpuUs = 0
  for (const topic of names) cpuUs += await placeAll(slots, topic, groups)
  const topicBytes = (await usedBytes() - before) / topics
  cluster.close()
  return { routeUs: cpuUs / (topics * groups || 1), topicBytes }
}

if (import.meta.main) {
  console.log(JSON.stringify(await run(JSON.parse(process.argv[2]!) as GroupsLoad)))
  process.exit(0)
}
