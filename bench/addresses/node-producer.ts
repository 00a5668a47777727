/**
 * A producer of a Node.js library in a process of its own: `node bench/addresses/node-producer.ts
 * '{"library":"kafkajs",…}'`. Each call spreads its messages over all partitions. It prints the seconds that all calls
 * took.
 */
export interface NodeLoad {
  readonly library: 'kafkajs' | 'platformatic'
  readonly broker: string
  readonly topic: string
  readonly partitions: number
  readonly messages: number
  readonly valueBytes: number
}

interface Message {
  readonly topic: string
  readonly partition: number
  readonly value: Buffer
}
type Send = (messages: Message[]) => Promise<unknown>

/** These libraries batch only what one call holds. The numbers are those of the bench `sdk`. */
const callMessages = 100
const callers = 4

const connectors: Record<NodeLoad['library'], (load: NodeLoad) => Promise<Send>> = {
  kafkajs: async ({ broker, topic }) => {
    const { default: { Kafka, logLevel, Partitioners } } = await import('kafkajs')
    const producer = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING }).producer({
      createPartitioner: Partitioners.DefaultPartitioner
    })
    await producer.connect()
    return async messages => await producer.send({ topic, messages, acks: -1 })
  },
  platformatic: async ({ broker }) => {
    const { Producer } = await import('@platformatic/kafka')
    const producer = new Producer({ clientId: 'bench', bootstrapBrokers: [broker] })
    return async messages => await producer.send({ messages, acks: -1 })
  }
}

const load = JSON.parse(process.argv[2]!) as NodeLoad
const send = await connectors[load.library](load)
const value = Buffer.alloc(load.valueBytes, 'ringmq ')
const started = performance.now()
let sent = 0
await Promise.all(Array.from({ length: callers }, async () => {
  while (sent < load.messages) {
    await send(
      Array.from({ length: Math.min(callMessages, load.messages - sent) }, () => ({
        topic: load.topic,
        partition: sent++ % load.partitions,
        value
      }))
    )
  }
}))
console.log((performance.now() - started) / 1000)
process.exit(0)
