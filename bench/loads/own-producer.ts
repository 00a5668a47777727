/**
 * A producer of our SDK at work, in a process of its own: `node bench/loads/own-producer.ts '{"topic":"orders",…}'`. It
 * sends twice, first a part of the messages to warm up, and prints what the second time cost this process and the
 * broker, all their threads.
 */
import { type MessageToSend, RingMQ } from '../../src/index.ts'
import { type Cpu, cpuOfProcess, cpuSince } from '../../test/support/process-stats.ts'

export interface ProducerLoad {
  readonly port: number
  readonly brokerPid: number
  readonly topic: string
  /** The partition is chosen by the message's key, or by its message group, which is its key, too. */
  readonly by: 'key' | 'group'
  readonly messages: number
  readonly valueBytes: number
  /** Messages of one call; 1: with the call for a single message. */
  readonly batch: number
  readonly hasIds: boolean
}

export interface ProducerCost {
  readonly seconds: number
  readonly client: Cpu
  readonly broker: Cpu
  /** With those to warm up. */
  readonly sent: number
}

const keys = 10_000
const warmShare = 0.5
/** In calls that have no answer yet. */
const messagesInFlight = 400

type Content = Omit<MessageToSend, 'topic'>
type Send = (contents: ReadonlyArray<Content & { readonly key: string }>) => Promise<unknown>

function senderOf (client: RingMQ, { topic, by, batch }: ProducerLoad): Send {
  if (by === 'group') {
    const producer = client.orderedProducer()
    return batch === 1
      ? async ([{ key: orderKey, ...content } = { key: '', value: '' }]) =>
        await producer.sendOrdered({ orderKey, message: { topic, ...content } })
      : async contents =>
        await producer.sendOrderedMessages(
          topic,
          contents.map(({ key: messageGroup, ...content }) => ({ messageGroup, ...content }))
        )
  }
  const producer = client.producer()
  return batch === 1
    ? async ([content]) => await producer.send({ topic, ...content! })
    : async contents => await producer.sendBatch(contents.map(({ key, ...content }) => ({ topic, key, ...content })))
}

async function run (load: ProducerLoad): Promise<ProducerCost> {
  const { port, brokerPid, messages, valueBytes, batch, hasIds } = load
  await using ringmq = new RingMQ({ brokers: `127.0.0.1:${port}` })
  const send = senderOf(ringmq, load)
  const filling = '.'.repeat(valueBytes)
  let next = 0
  const contentOf = (i: number): Content & { key: string } => ({
    key: `customer-${i % keys}`,
    value: `${i}${filling}`.slice(0, valueBytes),
    ...hasIds ? { headers: { 'ringmq-id': String(i) } } : {}
  })
  const sendUpTo = async (end: number): Promise<void> => {
    while (next < end) {
      const from = next
      next = Math.min(from + batch, end)
      await send(Array.from({ length: next - from }, (_, i) => contentOf(from + i)))
    }
  }
  const sendAll = async (end: number): Promise<void> => {
    await Promise.all(Array.from({ length: Math.ceil(messagesInFlight / batch) }, async () => await sendUpTo(end)))
  }
  const warm = Math.ceil(messages * warmShare)
  await sendAll(warm)
  const pids = [process.pid, brokerPid]
  const [before, startedMs] = [pids.map(cpuOfProcess), performance.now()]
  await sendAll(warm + messages)
  const seconds = (performance.now() - startedMs) / 1000
  const [client, broker] = pids.map((pid, i) => cpuSince(before[i]!, cpuOfProcess(pid))) as [Cpu, Cpu]
  return { seconds, client, broker, sent: next }
}

if (import.meta.main) {
  console.log(JSON.stringify(await run(JSON.parse(process.argv[2]!) as ProducerLoad)))
  process.exit(0)
}
