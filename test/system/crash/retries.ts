/**
 * Consumers and the broker are killed while messages fail: in the end each message was worked on or is a dead letter,
 * and each failure was stored exactly once.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { seededRandom } from '../../../src/base/prng.ts'
import { RingMQ } from '../../../src/index.ts'
import { order, soon } from '../../client/retries/kit.ts'
import { MemberProcess } from '../../client/retries/member-process.ts'
import { recordsIn } from '../../client/transaction-kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import type { KillOptions } from './kills.ts'

/** Three messages fail four times: see {@link failuresOf}. */
const messagesForKill = 333
/** Of the messages that do not always fail. */
const aliveShare = 2 / 3
const names = ['billing-1', 'billing-2']
const flags = [
  '--jobs-port',
  '0',
  '--threads',
  '1',
  '--num-partitions',
  '4',
  '--log-flush',
  'os',
  '--logging-level',
  'error'
]

/** Consumers are killed as often as said, and the broker half as often. @throws with the seed and what is wrong */
export async function killWhileMessagesFail ({ kills, seed, say }: KillOptions): Promise<void> {
  const random = seededRandom(seed)
  const dataDir = await mkdtemp(join(tmpdir(), 'ringmq-retries-'))
  const options = { dataDir, port: await freePort(), flags }
  // One that ends well leaves compiled code behind, with which the others start much sooner.
  await (await BrokerProcess.start(options)).signal('SIGTERM')
  let broker = await BrokerProcess.start(options)
  const { address } = broker
  const client = new RingMQ({ brokers: address })
  const members = new Map<string, MemberProcess>()
  const done = new Set<number>()
  let begun = 0
  const start = (name: string): void => {
    members.set(
      name,
      new MemberProcess(address, name, line => {
        if (line.startsWith('done')) done.add(Number(line.slice('done '.length)))
        else begun++
      })
    )
  }
  try {
    names.forEach(start)
    const killsInAll = Math.ceil(1.5 * kills)
    for (let kill = 0; kill < killsInAll; kill++) {
      // It may be behind by the messages of one kill.
      const next = (kill - 1 + random.next()) * messagesForKill * aliveShare
      await order(client, Array.from({ length: messagesForKill }, (_, i) => String(kill * messagesForKill + i)))
      await until(() => done.size > next, 'the work goes on')
      if (kill % 3 === 2) {
        await broker.kill()
        broker = await BrokerProcess.start(options)
      } else {
        const name = names[Math.floor(random.next() * names.length)]!
        await members.get(name)!.kill()
        start(name)
      }
    }
    const values = Array.from({ length: killsInAll * messagesForKill }, (_, value) => value)
    const alive = values.filter(value => !isDead(value))
    const failures = values.flatMap(failuresOf)
    // If it does not come to that, the differences tell what is missing.
    await until(async () => done.size >= alive.length && (await failuresIn(address)).length >= failures.length).catch(
      () => {}
    )
    const problems = [
      ...differences(Array.from(done, value => `${value} was worked on`), alive.map(value => `${value} was worked on`)),
      ...differences(await failuresIn(address), failures)
    ]
    if (problems.length > 0) {
      throw new Error(`${problems.length} differences, such as:\n${problems.slice(0, 20).join('\n')}`)
    }
    say(
      `${values.length} messages with ${failures.length} failures, worked on ${begun} times through ${killsInAll} kills`
    )
  } catch (error) {
    throw new Error(`seed=${seed}: ${(error as Error).message}`, { cause: error })
  } finally {
    for (const member of members.values()) await member.kill()
    await client.close()
    await broker.kill()
    await rm(dataDir, { recursive: true, force: true })
  }
}

/** See `member.ts`. */
const isDead = (value: number): boolean => value % 3 === 0

const topics = { 'orders.billing.retry': 'waits', 'orders.billing.dlq': 'is dead' } as const
type State = typeof topics[keyof typeof topics]
const failure = (value: number | string, attempt: number | string, state: State): string =>
  `${value} ${state} after attempt ${attempt}`

function failuresOf (value: number): string[] {
  if (!isDead(value)) return value % 2 === 0 ? [failure(value, 1, 'waits')] : []
  return Array.from(
    { length: soon.maxRetries + 1 },
    (_, i) => failure(value, i + 1, i < soon.maxRetries ? 'waits' : 'is dead')
  )
}

/** All that are stored, the same ones as often as they are there. */
async function failuresIn (address: string): Promise<string[]> {
  const found = await Promise.all(
    Object.entries(topics).map(async ([topic, state]) =>
      (await recordsIn(address, topic))
        .map(({ value, headers }) => failure(value!, headers['ringmq-dlq-attempts']!, state))
    )
  )
  return found.flat()
}

function differences (found: readonly string[], expected: readonly string[]): string[] {
  const wanted = new Set(expected)
  const counts = new Map(expected.map(text => [text, 0]))
  for (const text of found) counts.set(text, (counts.get(text) ?? 0) + 1)
  return Array.from(counts).filter(([text, count]) => count !== Number(wanted.has(text))).map(([text, count]) =>
    `${text}: ${count} times`
  )
}
