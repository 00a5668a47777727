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
import { type Kind, type Ledger, partitions } from './ledger.ts'

export const programWork: readonly Kind[] = ['sends', 'deliveries', 'commits', 'transactions']

/** `command` also installs the program. */
export const programs = {
  java: {
    requestTimeoutMs: 30_000, // request.timeout.ms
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
    async command () {
      await preparePython()
      return [interpreter, join(import.meta.dirname, '../python/confluent_steady.py')]
    }
  },
  'franz-go': {
    requestTimeoutMs: 20_000, // ProduceRequestTimeout plus RequestTimeoutOverhead
    async command () {
      await buildGoPrograms()
      return [goProgram('steady')]
    }
  }
}

export function startProgram ([command, ...args]: string[], brokers: string[], rate: number, ledger: Ledger): Member {
  return memberProcess({
    command: command!,
    args: [...args, brokers.join(), ledger.name, String(partitions), String(rate)],
    leave: 'SIGKILL',
    read (line) {
      const [kind, number] = line.split(' ')
      if (programWork.includes(kind as Kind)) ledger.succeeded(kind as Kind, Number(number))
      else if (kind === 'error') ledger.failed(line.slice(kind.length + 1))
    }
  })
}
