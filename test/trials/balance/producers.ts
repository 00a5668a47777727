/** Producers with default settings. In each round, each writes `ID ROUND ...` to every partition. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../support/programs/kafka.ts'
import { adopt } from '../../support/process-stats.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { javaClasses } from '../../system/kafka-clients/java.ts'

export const topic = 'events'
export const partitions = 8

export interface Producers {
  /** Adds producers until there are this many, and sets the load of each. */
  grow(count: number, valueBytes: number, roundsInFlight: number): void
  /** Returns the rounds that each has completed. @throws if an error has reached one of them */
  stop(): Promise<number[]>
}

async function sdk (brokers: string): Promise<Producers> {
  const state = { isStopped: false, padding: '', roundsInFlight: 1 }
  const running: Array<Promise<number>> = []
  const produce = async (id: number): Promise<number> => {
    await using client = new RingMQ({ brokers })
    const producer = client.producer()
    const sent: Array<Promise<unknown>> = []
    let round = 0
    for (; !state.isStopped; round++) {
      const value = `${id} ${round} ${state.padding}`
      sent.push(producer.sendBatch(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value }))))
      if (sent.length >= state.roundsInFlight) await sent.shift()
    }
    await Promise.all(sent)
    return round
  }
  return {
    grow (count, valueBytes, roundsInFlight) {
      state.roundsInFlight = roundsInFlight
      state.padding = '.'.repeat(valueBytes)
      while (running.length < count) running.push(produce(running.length))
      // A failure is reported by `stop`.
      Promise.allSettled(running)
    },
    async stop () {
      state.isStopped = true
      return await Promise.all(running)
    }
  }
}

async function java (broker: string): Promise<Producers> {
  const flags = ['-Xmx256m', ...lightJavaFlags, '-cp', `${await javaClasses()}:${await kafkaClasspath()}`]
  const child = adopt(spawn('java', [...flags, 'Spread', broker, topic, String(partitions)]))
  child.stdin!.on('error', () => {})
  const ended = Promise.all([text(child.stdout!), text(child.stderr!), once(child, 'close')])
  return {
    grow: (...numbers) => child.stdin!.write(`${numbers.join(' ')}\n`),
    async stop () {
      child.stdin!.end()
      const [output, errors, [code]] = await ended
      assert.equal(code, 0, errors)
      const rounds: number[] = []
      for (const [, id, count] of output.matchAll(/^rounds (\d+) (\d+)$/gm)) rounds[Number(id)] = Number(count)
      return rounds
    }
  }
}

export const clients = { sdk, java }
