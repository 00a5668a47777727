/** Reads a topic's only partition with each client. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { crc32 } from 'node:zlib'
import { type ConsumedMessage, RingMQ } from '../../../../src/index.ts'
import { goProgram } from '../go.ts'
import { javaArguments } from './java.ts'

export interface Seen {
  readonly offset: number
  readonly timestamp: number
  readonly key: string
  readonly checksum: number
}

export interface Reading {
  readonly brokers: string
  readonly topic: string
  readonly isolation: 'read_committed' | 'read_uncommitted'
  /** 0 means the start. */
  readonly fromMs: number
  readonly count: number
  /** A program is held up after a quarter of the messages, until this has finished. */
  readonly interruption?: () => Promise<void>
}

const readMsMax = 900_000
const ofSdk = { read_committed: 'read-committed', read_uncommitted: 'read-uncommitted' } as const

const seenOf = ({ offset, timestamp, key, value }: ConsumedMessage): Seen => ({
  offset,
  timestamp,
  key: String(key),
  checksum: crc32(value!)
})

async function readProgram (command: string, args: readonly string[], reading: Reading): Promise<Seen[]> {
  const child = spawn(command, args, { timeout: readMsMax, killSignal: 'SIGKILL' })
  const ended = Promise.all([once(child, 'close'), child.stderr.toArray()])
  const seen: Seen[] = []
  let rest = ''
  for await (const text of child.stdout.setEncoding('latin1')) {
    const lines = (rest + String(text)).split('\n')
    rest = lines.pop()!
    for (const line of lines) {
      const [offset, timestamp, key = '', value = ''] = line.split(' ')
      seen.push({ offset: Number(offset), timestamp: Number(timestamp), key, checksum: crc32(value) })
      if (seen.length === reading.count >> 2) await reading.interruption?.()
    }
  }
  const [[code], errors] = await ended
  assert.equal(code, 0, `${command} failed after ${seen.length} messages: ${errors.join('').slice(-2000)}`)
  return seen
}

const argumentsOf = ({ brokers, topic, isolation, fromMs, count }: Reading): string[] =>
  [brokers, topic, isolation, fromMs, count].map(String)

export const readers = {
  async 'the SDK' ({ brokers, topic, isolation, fromMs, count }) {
    await using client = new RingMQ({ brokers })
    setTimeout(async () => await client.close(), readMsMax).unref()
    const seen: Seen[] = []
    const reader = client.reader({
      topic,
      isolation: ofSdk[isolation],
      from: fromMs === 0 ? 'earliest' : { time: fromMs }
    })
    for await (const message of reader) if (seen.push(seenOf(message)) === count) break
    return seen
  },

  Java: async reading =>
    await readProgram('java', [...await javaArguments(), 'Dump', ...argumentsOf(reading)], reading),

  'franz-go': async reading => await readProgram(goProgram('dump'), argumentsOf(reading), reading),

  async librdkafka (reading) {
    const { brokers, topic, isolation, fromMs, count } = reading
    const flags = `-C -e -b ${brokers} -t ${topic} -p 0 -c ${count} -o ${fromMs === 0 ? 'beginning' : `s@${fromMs}`} ` +
      `-X isolation.level=${isolation} -X check.crcs=true -m 30`
    return await readProgram('kcat', [...flags.split(' '), '-f', '%o %T %k %s\n'], reading)
  }
} satisfies Record<string, (reading: Reading) => Promise<Seen[]>>

/** Returns the messages in the order of their offsets. */
export async function readShared ({ brokers, topic, isolation, count }: Reading): Promise<Seen[]> {
  await using client = new RingMQ({ brokers })
  const seen: Seen[] = []
  await new Promise((resolve, reject) => {
    setTimeout(resolve, readMsMax).unref()
    client.shareConsumer({ group: randomUUID(), topics: [topic], isolation: ofSdk[isolation] }).forEach(message => {
      if (seen.push(seenOf(message)) === count) resolve(undefined)
    }, { concurrency: 500 }).catch(reject)
  })
  return seen.toSorted((a, b) => a.offset - b.offset)
}
