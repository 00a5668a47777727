/**
 * The broker's CPU time for each record that Kafka's share performance tool reads with four threads. Neither server
 * syncs. They take turns, and in each turn a new group reads the same backlog of 10,000 keys. Five turns warm them
 * up, and one more for each further case. The time of Kafka's compiler threads is not counted.
 */
import { RingMQ } from '../../src/client/index.ts'
import { type BenchOptions, figure, median, settleDisk, wants } from '../harness.ts'
import { type KafkaNode, startKafka } from '../../test/support/programs/kafka.ts'
import { runWarmTool } from '../peers/warm-tools.ts'
import { recordRound } from '../published/rounds.ts'
import { answersKafka, dataFolder, startRingmq } from '../../test/support/programs/subjects.ts'
import { watchUsage } from '../usage.ts'
import { type Backlog, fill, newGroup, randomKeys } from './backlog.ts'

const cases: ReadonlyArray<Omit<Backlog, 'keyOf'>> = [
  { topic: '100B', records: 2_000_000 },
  { topic: '100B-lz4', records: 1_000_000, compression: 'lz4' },
  { topic: '1KiB', records: 400_000, valueBytes: 1024 }
]
export const kafkaShareSettings = [
  'share.coordinator.state.topic.replication.factor=1',
  'share.coordinator.state.topic.min.isr=1',
  // A new member gets its partitions with its second heartbeat, and the idle time until then would count.
  'group.share.min.heartbeat.interval.ms=500',
  'group.share.heartbeat.interval.ms=500'
]

interface Contestant extends KafkaNode {
  readonly name: string
  readonly client: RingMQ
  readonly isOrdered: boolean
}

export async function measureCpu (options: BenchOptions): Promise<void> {
  const contestant = (name: string, node: KafkaNode): Contestant => (
    { ...node, name, client: new RingMQ({ brokers: `127.0.0.1:${node.port}` }), isOrdered: false }
  )
  const own = contestant('RingMQ', await startRingmq({ flush: 'os', flags: ['--log-internal-flush', 'os'] }))
  const servers = [own]
  if (wants(options.servers, 'kafka')) {
    const node = await startKafka(dataFolder('kafka'), { answers: answersKafka, settings: kafkaShareSettings })
    servers.push(contestant('Kafka', node))
  }
  const contestants = [...servers, { ...own, name: 'RingMQ, ordered', isOrdered: true }]
  console.log('| records | server | CPU µs per record | ÷ RingMQ |\n|---|---|---|---|')
  let warmUps = 5
  for (const benchCase of cases.filter(({ topic }) => wants(options.rows, topic))) {
    const records = options.smoke ? 2000 : benchCase.records
    for (const { client } of servers) await fill(client, { ...benchCase, records, keyOf: randomKeys(10_000) })
    if (!options.smoke) settleDisk()
    const rounds: number[][] = []
    for (let round = options.smoke ? 0 : -warmUps; round < options.rounds; round++) {
      const costs: number[] = []
      for (const one of contestants) {
        costs.push(await turn(one, await newGroup(one.client, one.isOrdered, round), benchCase.topic, records))
      }
      console.error(
        `${benchCase.topic}, ${round < 0 ? 'warm-up' : `round ${round + 1}`}: ${costs.map(figure).join(', ')}`
      )
      if (round >= 0) rounds.push(costs)
    }
    warmUps = 1
    for (const [index, { name }] of contestants.entries()) {
      for (const costs of rounds) recordRound(`share ${benchCase.topic}`, name, { cpu: costs[index] })
      const cost = median(rounds.map(costs => costs[index]!))
      const ratio = median(rounds.map(costs => costs[index]! / costs[0]!))
      console.log(`| ${benchCase.topic} | ${name} | ${figure(cost)} | ${figure(ratio)} |`)
    }
  }
  for (const { client, server } of servers) {
    await client.close()
    await server.stop()
  }
}

/** Returns the server's CPU time per record in microseconds. */
async function turn ({ server, port }: Contestant, group: string, topic: string, records: number) {
  const used = watchUsage([server.pid])
  await readShared(port, group, topic, records)
  const { ranSeconds, compilingSeconds } = used()
  return 1e6 * (ranSeconds - compilingSeconds) / records
}

export async function readShared (port: number, group: string, topic: string, records: number): Promise<void> {
  const flags = `--bootstrap-server 127.0.0.1:${port} --topic ${topic} --group ${group} --num-records ${records}`
  const args = `${flags} --threads 4 --timeout 120000 --hide-header`.split(' ')
  const { stdout } = await runWarmTool('shareConsumerPerformance', args, { withinMs: 300_000 })
  if (Number(stdout.split(', ').at(-2)) !== records) throw new Error(`${topic} has ${records} records: ${stdout}`)
}
