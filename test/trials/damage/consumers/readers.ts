/** kcat, Java and the SDK read each partition of a topic from its start, with their default checks of the data. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { RingMQ } from '../../../../src/index.ts'
import { adopt } from '../../../support/process-stats.ts'
import { compileJava, lightJavaFlags } from '../../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../../support/programs/kafka.ts'

export interface Reading {
  /** A message is `OFFSET TIMESTAMP VALUE`. */
  readonly found: string[]
  /** Undefined while the reader waits. After `end`, it believes that it has everything. */
  outcome?: 'end' | `error ${string}`
  /** Set once the reader has reported an error, and goes on trying. */
  hasWarned?: true
}

export interface Source {
  readonly client: RingMQ
  readonly brokers: string
  readonly topic: string
  /** Stops the readers. */
  readonly signal: AbortSignal
}

/** Starts to fill the reading with what `read` yields. */
export function collect (reading: Reading, read: () => AsyncIterable<string>): void {
  Array.fromAsync(read(), one => reading.found.push(one)).then(
    () => (reading.outcome = 'end'),
    (error: unknown) => (reading.outcome = `error ${String(error)}`)
  )
}

function start (command: string, args: readonly string[], signal: AbortSignal) {
  const child = spawn(command, args, { signal, killSignal: 'SIGKILL' })
  adopt(child).on('error', error => {
    if (!signal.aborted) throw error
  })
  return child
}

/** Each starts to fill one reading for each partition. */
export const readers: Record<string, (source: Source, readings: readonly Reading[]) => Promise<void>> = {
  // kcat exits at the first error, so each partition has a process of its own.
  async kcat ({ brokers, topic, signal }, readings) {
    for (const [partition, reading] of readings.entries()) {
      const args = ['-C', '-e', '-u', '-b', brokers, '-t', topic, '-p', String(partition), '-f', '%o %T %s\\n']
      // So many processes that start at once can miss kcat's limit of five seconds for the metadata.
      const kcat = start('kcat', ['-m', '60', ...args], signal)
      let complaint = ''
      createInterface(kcat.stdout).on('line', line => reading.found.push(line))
      createInterface(kcat.stderr).on('line', line => (complaint = line))
      kcat.on('close', code => (reading.outcome = code === 0 ? 'end' : `error ${complaint}`))
    }
  },

  async Java ({ brokers, topic, signal }, readings) {
    const libraries = await kafkaClasspath()
    const classes = await compileJava('Drain', [join(import.meta.dirname, 'Drain.java')], libraries)
    const args = [...lightJavaFlags, '-cp', `${classes}:${libraries}`, 'Drain', brokers, topic, `${readings.length}`]
    const java = start('java', args, signal)
    java.stderr.resume()
    createInterface(java.stdout).on('line', line => {
      const [partition, kind, ...words] = line.split(' ')
      const reading = readings[Number(partition)]!
      if (kind === 'message') reading.found.push(words.join(' '))
      else reading.outcome = kind === 'end' ? kind : `error ${words.join(' ')}`
    })
  },

  async SDK ({ client, topic }, readings) {
    for (const [partition, reading] of readings.entries()) {
      collect(reading, async function* () {
        const reader = client.reader({
          topic,
          partitions: [partition],
          until: 'end',
          onError: () => (reading.hasWarned = true)
        })
        for await (const { offset, timestamp, value } of reader) yield `${offset} ${timestamp} ${String(value)}`
      })
    }
  }
}
