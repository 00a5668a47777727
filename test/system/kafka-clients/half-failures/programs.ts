/**
 * The third-party clients, each in a process of its own and with its default timeouts. A program sends numbered
 * messages of 1 kB to the partitions of `load` in turn, consumes that topic in a group, commits, and writes transactions
 * to `payments`. Keys are `NAME NUMBER`. It prints `KIND NUMBER` for each success, and `error TEXT` for each failure.
 */
import { join } from 'node:path'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../../support/programs/kafka.ts'
import type { Member } from '../client.ts'
import { buildGoPrograms, goProgram } from '../go.ts'
import { javaClasses } from '../java.ts'
import { memberProcess } from '../line-process.ts'
import { interpreter, preparePython } from '../python.ts'
import { type Kind, Ledger, partitions } from './ledger.ts'

export const programWork: readonly Kind[] = ['sends', 'deliveries', 'commits', 'transactions']

/**
 * `command` also installs the program. `besideFrozenKafkaMs` is the longest pause that `--kafka` has measured with
 * Kafka 4.3.1, rounded up to 5 s, in the roles data, coordinator, all and spread with several copies of each client.
 * The clients cause these pauses: after a timeout, they may by chance choose the frozen broker again.
 */
export const programs = {
  java: {
    requestTimeoutMs: 30_000, // request.timeout.ms
    besideFrozenKafkaMs: 65_000,
    async command () {
      return [
        'java',
        '-Xmx256m',
        ...lightJavaFlags,
        '-cp',
        `${await javaClasses()}:${await kafkaClasspath()}`,
        'Steady'
      ]
    }
  },
  librdkafka: {
    requestTimeoutMs: 60_000, // socket.timeout.ms; its request.timeout.ms is only passed to the broker
    besideFrozenKafkaMs: 130_000,
    async command () {
      await preparePython()
      return [interpreter, join(import.meta.dirname, '../python/confluent_steady.py')]
    }
  },
  'franz-go': {
    requestTimeoutMs: 20_000, // ProduceRequestTimeout plus RequestTimeoutOverhead
    besideFrozenKafkaMs: 125_000,
    async command () {
      await buildGoPrograms()
      return [goProgram('steady')]
    }
  }
}

export type ProgramName = keyof typeof programs

/**
 * Returns the time within which a program must resume, given that of the SDK.
 * @param isFrozen  whether a broker freezes that leads the program's partitions or is its coordinator
 */
export function goalOf (name: ProgramName, sdkGoalMs: number, isFrozen: boolean): number {
  const { requestTimeoutMs, besideFrozenKafkaMs } = programs[name]
  return Math.max(sdkGoalMs + requestTimeoutMs, isFrozen ? besideFrozenKafkaMs : 0)
}

/** Starts one process for each name. A repeated name gives several samples of a pause that depends on chance. */
export async function startPrograms (
  names: readonly ProgramName[],
  { brokers, rate, gapMs, goalMs }: {
    brokers: readonly string[]
    /** The messages per second of each process. */
    rate: number
    gapMs: number
    goalMs: (name: ProgramName) => number
  }
): Promise<Array<{ ledger: Ledger, member: Member }>> {
  const commands = await Promise.all(names.map(async name => await programs[name].command()))
  return names.map((name, index) => {
    // Programs know their own keys by the prefix, so no name may begin with another.
    const isRepeated = names.indexOf(name) !== names.lastIndexOf(name)
    const ledger = new Ledger(isRepeated ? `${name}.${index}.` : name, programWork, goalMs(name), gapMs)
    const [command, ...args] = commands[index]!
    const member = memberProcess({
      command: command!,
      args: [...args, brokers.join(), ledger.name, String(partitions), String(rate)],
      leave: 'SIGKILL',
      read (line) {
        const [kind, number] = line.split(' ')
        if (programWork.includes(kind as Kind)) ledger.succeeded(kind as Kind, Number(number))
        else if (kind === 'error') ledger.failed(line.slice(kind.length + 1))
      }
    })
    return { ledger, member }
  })
}
