/** kafka-python, aiokafka and confluent-kafka from PyPI, in a virtual environment; the programs are in ./python. */
import { join } from 'node:path'
import { peersRoot } from '../../support/folders.ts'
import { runProgram } from '../../support/process-stats.ts'
import { ProcessProducer } from './client-process.ts'
import type { Client, Target } from './client.ts'
import { fromJsonLines, memberProcess, readEvents, readingVariables, toJsonLines } from './line-process.ts'
import { librdkafkaSettings } from './login-settings.ts'
import { type Login, loginVariable, mechanisms } from './login.ts'
import { pythonEnvironment } from './python/environments.ts'

const source = join(import.meta.dirname, 'python')
export const interpreter = join(peersRoot, 'python', 'bin', 'python')
const env = { PYTHONIOENCODING: 'utf-8' }
const withinMs = 120_000

export const pythonClients: readonly Client[] = [
  // It refuses headers without a value.
  {
    ...pythonClient('kafka-python', 'with_kafka_python.py'),
    canSend: ({ headers }) => headers.every(([, value]) => value !== null)
  },
  pythonClient('aiokafka', 'with_aiokafka.py'),
  { ...pythonClient('confluent-kafka', 'with_confluent_kafka.py'), extra: { discovery, cooperative } }
]

/** All topics, those that match a pattern, the admin client: librdkafka's own ways to ask. */
async function discovery ({ broker, topic }: Target): Promise<void> {
  await runProgram(interpreter, [join(source, 'confluent_topics.py'), broker, topic], { withinMs, env })
}

/** Who keeps a partition in a rebalance goes on reading it. */
async function cooperative ({ broker, topic }: Target): Promise<void> {
  await runProgram(interpreter, [join(source, 'confluent_cooperative.py'), broker, topic], { withinMs, env })
}

function pythonClient (name: string, program: string): Client {
  const command = (...args: string[]): string[] => [join(source, program), ...args]
  return {
    name,
    codecs: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
    mechanisms,
    prepare: preparePython,

    async produce ({ broker, topic, login }, samples, { codec = 'none', idempotent = false } = {}) {
      await runProgram(interpreter, command('produce', broker, topic, codec, String(idempotent)), {
        withinMs,
        env: envFor(login),
        input: toJsonLines(samples)
      })
    },

    async consume ({ broker, topic }, count, isolation = 'read_uncommitted') {
      const { stdout } = await runProgram(interpreter, command('consume', broker, topic, String(count), isolation), {
        withinMs,
        env
      })
      return fromJsonLines(stdout)
    },

    async join ({ broker, topic, login }, group, reading) {
      return memberProcess({
        command: interpreter,
        args: command('member', broker, topic, group),
        env: { ...envFor(login), ...readingVariables(reading) },
        leave: 'end-of-input',
        read: readEvents
      })
    },

    transact: async (broker, id, timeoutMs) =>
      new ProcessProducer([interpreter, ...command('transact', broker, id, String(timeoutMs))], env),

    chain: {
      isAlone: name === 'aiokafka',
      command: async ({ broker, input, output, group, id }) => [
        interpreter,
        ...command('chain', broker, input, output, group, id)
      ]
    }
  }
}

function envFor (login: Login | undefined): Record<string, string> {
  if (login === undefined) return env
  return { ...env, ...loginVariable(login), LIBRDKAFKA_SETTINGS: JSON.stringify(librdkafkaSettings(login)) }
}

/** All programs share one environment. */
export async function preparePython (): Promise<void> {
  await pythonEnvironment('python')
}
