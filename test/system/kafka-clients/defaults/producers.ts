/**
 * Producers that are told nothing but the brokers' addresses, each in a process of its own. Sarama and aiokafka then
 * send `acks=1`. A program sends the values `NAME-NUMBER`, and prints `acknowledged VALUE` or `error TEXT` for each.
 */
import { join } from 'node:path'
import type { Member } from '../client.ts'
import { buildGoPrograms, goProgram } from '../go.ts'
import { memberProcess } from '../line-process.ts'
import { interpreter, preparePython } from '../python.ts'

const python = [interpreter, join(import.meta.dirname, '../python/default_producers.py')]
const commands = {
  sarama: [goProgram('defaults')],
  aiokafka: [...python, 'aiokafka'],
  kafkajs: [process.execPath, join(import.meta.dirname, 'with-kafkajs.ts')],
  librdkafka: [...python, 'librdkafka']
}

export interface Producer {
  readonly name: string
  readonly program: Member
  readonly acknowledged: string[]
  readonly errors: string[]
}

/** @param rate  the messages per second of each producer */
export async function startProducers (brokers: readonly string[], topic: string, rate: number): Promise<Producer[]> {
  await Promise.all([buildGoPrograms(), preparePython()])
  return Object.entries(commands).map(([name, [command, ...args]]) => {
    const lists = { acknowledged: [] as string[], errors: [] as string[] }
    const program = memberProcess({
      command: command!,
      args: [...args, brokers.join(), topic, String(rate)],
      leave: 'SIGKILL',
      read (line) {
        const [kind, value] = line.split(' ')
        if (kind === 'acknowledged') lists.acknowledged.push(value!)
        else if (kind === 'error') lists.errors.push(line)
      }
    })
    return { name, program, ...lists }
  })
}
