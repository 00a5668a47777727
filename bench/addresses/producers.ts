/** The five clients of the bench `addresses`. Each produces with acks=all and its own default batching. */
import { appendFileSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { type ClientLoad, franzProduce, javaProduce } from '../peers/clients.ts'
import { kafkaClasspath } from '../../test/support/programs/kafka.ts'
import { runProgram } from '../../test/support/process-stats.ts'
import { dataFolder } from '../../test/support/programs/subjects.ts'
import type { NodeLoad } from './node-producer.ts'

export interface Producer {
  /** As `--rows` names it. */
  readonly name: string
  /** Chosen for a run of about 2 s on a quiet machine with two cores. */
  readonly messages: number
  /** @throws when the client is not installed */
  find(): Promise<unknown>
  /** Returns the seconds that it took to produce. */
  produce(load: ClientLoad): Promise<number>
}

const withinMs = 120_000

export const producers: readonly Producer[] = [
  {
    name: 'java',
    messages: 100_000,
    find: async () => await runProgram('java', ['-version'], { withinMs }).then(kafkaClasspath),
    produce: async load => (await javaProduce(load)).seconds
  },
  {
    name: 'librdkafka',
    messages: 400_000,
    find: async () => await runProgram('kcat', ['-V'], { withinMs }),
    produce: kcatProduce
  },
  {
    name: 'franz-go',
    messages: 800_000,
    find: async () => await runProgram('go', ['version'], { withinMs }),
    produce: async load => (await franzProduce(load)).seconds
  },
  nodeProducer('kafkajs', 'kafkajs', 100_000),
  nodeProducer('platformatic', '@platformatic/kafka', 150_000)
]

async function kcatProduce ({ subject, topic, messages, valueBytes }: ClientLoad): Promise<number> {
  // With sticky partitioning, all that kcat has read before it knows the topic would go to one partition.
  const settings = ['acks=all', 'sticky.partitioning.linger.ms=0'].flatMap(setting => ['-X', setting])
  const { seconds } = await runProgram('kcat', [
    '-P',
    '-b',
    `127.0.0.1:${subject.port}`,
    '-t',
    topic,
    ...settings,
    '-l',
    linesFile(messages, valueBytes)
  ], { withinMs })
  return seconds
}

/** Returns the path of a file with a line for each message. A pipe would keep the bench itself busy during the run. */
function linesFile (messages: number, valueBytes: number): string {
  const path = dataFolder(`lines-${messages}-${valueBytes}`)
  if (existsSync(path)) return path
  const line = `${''.padEnd(valueBytes, 'ringmq ')}\n`
  for (let left = messages; left > 0; left -= 1000) appendFileSync(path, line.repeat(Math.min(left, 1000)))
  return path
}

function nodeProducer (library: NodeLoad['library'], packageName: string, messages: number): Producer {
  return {
    name: library,
    messages,
    find: async () => import.meta.resolve(packageName),
    produce: async ({ subject, ...rest }) => {
      const load: NodeLoad = { ...rest, library, broker: `127.0.0.1:${subject.port}` }
      const { stdout } = await runProgram(process.execPath, [
        join(import.meta.dirname, 'node-producer.ts'),
        JSON.stringify(load)
      ], { withinMs })
      return Number(stdout)
    }
  }
}
