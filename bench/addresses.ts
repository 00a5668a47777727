/**
 * `npm run bench addresses [-- --rows java,librdkafka,franz-go,kafkajs,platformatic]`: what `--thread-addresses` brings
 * with the clients that users have. Each client produces messages of 1 KiB to 8 partitions of three brokers, which take
 * turns in each round.
 */
import { Broker, partitions, type Run, valueBytes, type Variant } from './addresses/broker.ts'
import { type Producer, producers } from './addresses/producers.ts'
import {
  benchOptions,
  figure,
  median,
  type Result,
  Results,
  settleDisk,
  type Settings,
  wants,
  warmMemory
} from './harness.ts'

type Line = Result & Run

const options = benchOptions()
const variants: readonly Variant[] = [
  { threads: 1, addresses: false },
  { threads: 2, addresses: false },
  { threads: 2, addresses: true }
]
const figures: Record<string, (line: Line) => number> = {
  'CPU-s per GB': line => line.ranSeconds / (line.bytes / 1e9),
  'MB/s': line => line.bytesPerSecond / 1e6,
  'KiB per request': line => line.bytes / 1024 / line.produceRequests,
  'messages between threads per request': line => line.ringMessages / line.produceRequests,
  'partitions moved': line => line.partitionMoves
}

const results = new Results('addresses', options)
const installed = await installedProducers()
await measureAll()
console.log(table())
process.exit(0)

async function installedProducers (): Promise<Producer[]> {
  const found: Producer[] = []
  for (const producer of producers.filter(({ name }) => wants(options.rows, name))) {
    await producer.find().then(
      () => found.push(producer),
      (error: Error) => console.log(`${producer.name} is left out: ${error.message.split('\n')[0]}`)
    )
  }
  return found
}

function settingsOf (producer: Producer, { threads, addresses }: Variant): Settings & { readonly messages: number } {
  return {
    client: producer.name,
    threads,
    addresses: Number(addresses),
    partitions,
    valueBytes,
    messages: options.smoke ? 1000 : producer.messages
  }
}

async function measureAll (): Promise<void> {
  let brokers: Broker[] = []
  try {
    for (let round = 0; round < options.rounds; round++) {
      for (const producer of installed) {
        for (const [index, variant] of variants.entries()) {
          const settings = settingsOf(producer, variant)
          await results.measure('addresses', settings, async () => {
            if (brokers.length === 0) {
              brokers = await Promise.all(variants.map(Broker.start))
              if (!options.smoke) { for (const broker of brokers) await broker.warm(installed) }
            }
            if (!options.smoke) {
              settleDisk()
              warmMemory(settings.messages * valueBytes * 1.3)
            }
            return await brokers[index]!.measure(producer, settings.messages)
          }, round)
        }
      }
    }
  } finally {
    await Promise.all(brokers.map(async broker => await broker.stop()))
  }
}

/** The medians of the rounds. */
function table (): string {
  const rows = installed.flatMap(({ name }) => Object.entries(figures).map(([title, valueOf]) => {
    const [one, two, addressed] = variants.map(({ threads, addresses }) => {
      const rounds = results.lines.filter(({ settings }) =>
        settings.client === name && settings.threads === threads && settings.addresses === Number(addresses)
      )
      return median((rounds as Line[]).map(valueOf))
    }) as [number, number, number]
    return `| ${name} | ${title} | ${[one, two, addressed, addressed / two, addressed / one].map(figure).join(' | ')} |`
  }))
  return [
    '| client | figure | 1 thread | 2 threads | 2 threads, addresses | addresses ÷ 2 threads | addresses ÷ 1 thread |',
    `|${'---|'.repeat(7)}`,
    ...rows
  ].join('\n')
}
