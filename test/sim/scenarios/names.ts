/** The brokers know each other by names that fail, lag or swap. The cluster must take writes while the fault lasts. */
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { Caller } from '../clients/caller.ts'
import { SimClient } from '../clients/sim-client.ts'
import { Names } from '../names.ts'
import type { SimBroker } from '../sim-broker.ts'
import { quiet } from './clients.ts'
import type { Scenario } from './scenario.ts'

interface Stage {
  readonly dns: Names
  readonly pick: SimClient['pick']
  readonly wait: (ms: number) => Promise<void>
}

const topic = 'witness'
const storyMsMax = 60_000
const recoveryMsMax = 20_000

/** Plays a story with the brokers in any rotation. Afterwards a write that needs all three of them must succeed. */
function withNames (story: string, play: (stage: Stage, ...brokers: SimBroker[]) => Promise<void>): Scenario {
  const direct: Scenario['direct'] = ({ world, brokers, peers, clients: net }) => {
    const dns = peers.names = new Names(brokers.map(({ number }) => number))
    return () => {
      const client = new SimClient({ name: topic, world, net, servers: brokers, topic })
      const caller = new Caller(client, topic)
      const configs = [{ name: 'min.insync.replicas', value: '3' }]
      const topics = [{ name: topic, numPartitions: 1, replicationFactor: 3, configs }]
      const wait = async (ms: number): Promise<void> => await new Promise(resolve => client.later(ms, resolve))
      const first = client.pick(0, 1, 2)
      world.complete('the story has ended', storyMsMax, async () => {
        await caller.send('any', createTopics, 7, { topics, timeoutMs: 1000 })
        await caller.write(0, 'before')
        await play({ dns, wait, pick: client.pick.bind(client) }, ...brokers.slice(first), ...brokers.slice(0, first))
      })
      world.complete('all brokers take a write', recoveryMsMax, async () => await caller.write(0, 'after'))
    }
  }
  return { story, shape: { ...quiet, pingMs: 100, healMs: 0 }, script: [], direct }
}

export const names = {
  'names-fail': withNames('DNS fails for ever, and brokers pause in turn', async ({ dns, pick, wait }, ...brokers) => {
    dns.failure = pick('EAI_AGAIN', 'ENOTFOUND')
    dns.lookupMs = pick(1, 1, 10_000)
    for (const broker of brokers) {
      broker.pause()
      await wait(pick(400, 5000, 5000))
      broker.goOn()
      await wait(pick(100, 2000))
    }
  }),
  'names-lag': withNames('lookups take seconds, and a broker restarts', async ({ dns, pick, wait }, broker) => {
    dns.lookupMs = pick(1500, 5000)
    broker[pick('kill', 'crash')]()
    if (pick(true, false)) dns.addresses.set(broker.number, '10.0.1.1')
    dns.publish()
    await wait(pick(100, 3000))
    broker.start()
  }),
  'names-swap': withNames(
    "brokers return at each other's addresses, and DNS learns of it late",
    async ({ dns, pick, wait }, ...brokers) => {
      const moved = brokers.slice(pick(0, 1, 1))
      const addresses = moved.map(({ number }) => dns.addresses.get(number)!)
      for (const broker of moved) broker[pick('kill', 'crash')]()
      await wait(pick(100, 3000))
      for (const [index, broker] of moved.entries()) {
        dns.addresses.set(broker.number, addresses.at(index - 1)!)
        broker.start()
      }
      await wait(pick(0, 500, 5000))
      dns.publish()
    }
  )
} as const satisfies Record<string, Scenario>
