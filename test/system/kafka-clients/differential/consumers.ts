/**
 * Real consumers. Four of them follow all topics of a system through the whole run, each with a group of its own. They
 * print `message TOPIC OFFSET` for what they deliver, and `end TOPIC OFFSET` when they have reached a topic's end.
 */
import type { ChildProcess } from 'node:child_process'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../../support/programs/kafka.ts'
import { runProgram } from '../../../support/process-stats.ts'
import type { Member } from '../client.ts'
import { buildGoPrograms, goProgram } from '../go.ts'
import { java, javaClasses } from '../java.ts'
import { kcat } from '../kcat.ts'
import { memberProcess } from '../line-process.ts'
import { interpreter, preparePython } from '../python.ts'
import type { Brokers } from './brokers.ts'
import type { Fact } from './facts.ts'
import { listRecords, type Received } from './reading.ts'
import { Isolation } from './requests.ts'
import type { Topic } from './topic.ts'

interface Program {
  readonly name: string
  readonly isolation: Isolation
  readonly command: string
  readonly args: readonly string[]
  /** The signal at which it prints its state and goes on. Go cannot, so its programs print their stacks at the end. */
  readonly dumpsAt?: NodeJS.Signals
}

export async function prepareConsumers (): Promise<Program[]> {
  await Promise.all([java.prepare(), kcat.prepare(), preparePython(), buildGoPrograms()])
  return [
    {
      name: 'java',
      isolation: 'committed',
      command: 'java',
      args: [
        '-Xmx128m',
        ...lightJavaFlags,
        `-Dlog4j2.configurationFile=${join(import.meta.dirname, 'java-log.xml')}`,
        '-cp',
        `${await javaClasses()}:${await kafkaClasspath()}`,
        'Follow'
      ],
      dumpsAt: 'SIGQUIT'
    },
    {
      name: 'librdkafka',
      isolation: 'committed',
      command: interpreter,
      args: [join(import.meta.dirname, '../python/confluent_follow.py')],
      dumpsAt: 'SIGUSR1'
    },
    ...['franz-go', 'kafka-go'].map((name): Program => ({
      name,
      isolation: 'uncommitted',
      command: goProgram('follow'),
      args: [name]
    }))
  ]
}

export class Consumer {
  readonly #name: string
  readonly #isolation: Isolation
  readonly #member: Member
  readonly #dumpsAt: NodeJS.Signals | undefined
  #child!: ChildProcess
  readonly #progress: ReadonlyMap<string, { readonly delivered: number[], end: number }>

  constructor (
    { name, isolation, command, args, dumpsAt }: Program,
    brokers: Brokers,
    topics: readonly string[],
    folder: string
  ) {
    this.#name = name
    this.#isolation = isolation
    this.#progress = new Map(topics.map(topic => [topic, { delivered: [], end: -1 }]))
    this.#dumpsAt = dumpsAt
    const log = join(folder, `${name}-on-${brokers.name}`)
    this.#member = memberProcess({
      command,
      args: [...args, brokers.addresses.join(), name, ...topics],
      env: { DEBUG_LOG: `${log}.debug.log` },
      leave: dumpsAt === undefined ? 'SIGQUIT' : 'SIGKILL',
      spawned: child => (this.#child = child),
      read: line => {
        const [event, topic, offset] = line.split(' ')
        if (event === 'message') this.#progress.get(topic!)!.delivered.push(Number(offset))
        else if (event === 'end') this.#progress.get(topic!)!.end = Number(offset)
        else appendFileSync(`${log}.log`, `${line}\n`)
      }
    })
  }

  async facts (topic: Topic, endOffset: number): Promise<Fact[]> {
    const { requests, ledger } = topic
    if (this.#member.failure !== undefined) throw this.#member.failure
    let committed = Math.max(0, await requests.committedOffset(this.#name))
    if (this.#name === 'librdkafka') committed = await pastAborted(topic, committed)
    const { delivered, end } = this.#progress.get(requests.topic)!
    return Object.entries({
      delivered: delivered.map(offset => ledger.nameRecord(offset)).join(' '),
      'end reached': ledger.name(end),
      'committed offset': ledger.name(committed),
      // The lag of a group that is behind includes gaps.
      lag: committed < ledger.end
        ? `${ledger.entries.length - ledger.countBelow(committed)} entries`
        : `${endOffset - committed}`
    }).map(([name, value]) => ({ kind: `${this.#name}: ${name}`, value }))
  }

  /** Returns the offset from which it should fetch next, as far as its output shows. */
  positionIn (topic: string): number {
    const { delivered, end } = this.#progress.get(topic)!
    return Math.max(end, (delivered.at(-1) ?? -1) + 1)
  }

  /** Makes the program print its state to its log, and returns what is known of it here. */
  dump (topic: string): { group: string, isolationLevel: number, position: number } {
    if (this.#dumpsAt !== undefined) this.#child.kill(this.#dumpsAt)
    const isolationLevel = Isolation[this.#isolation]
    return { group: this.#name, isolationLevel, position: this.positionIn(topic), ...this.#progress.get(topic) }
  }

  /** Only the readers of committed messages tell when they have started, by reaching the end of an empty topic. */
  get isStarting (): boolean {
    return this.#isolation === 'committed' && this.#progress.values().some(({ end }) => end < 0)
  }

  async reachEnd ({ requests }: Topic): Promise<void> {
    const { offset } = await requests.listOffset(-1, this.#isolation)
    const progress = this.#progress.get(requests.topic)!
    await requests.until(
      () => `${this.#name} to get from ${progress.end} to ${offset}`,
      async () => Math.max(0, progress.end) === offset
    )
  }

  async close (): Promise<void> {
    await this.#member.close()
  }
}

/**
 * Moves a committed offset past the aborted and deleted messages that directly follow it. librdkafka commits after
 * markers, but not after aborted messages, for which RingMQ sends a marker.
 */
async function pastAborted ({ requests, ledger }: Topic, committed: number): Promise<number> {
  if (committed >= ledger.end) return committed
  const { offset: start } = await requests.listOffset(-2)
  for (const { offset, isAborted, timestamp } of ledger.entries.slice(ledger.countBelow(committed))) {
    if (offset >= start && (!isAborted || timestamp === undefined)) break
    committed = offset + 1
  }
  return committed
}

/** A new consumer reads the whole topic, and must find its end. */
export async function readWithKcat (topic: Topic, isolation: Isolation): Promise<Fact[]> {
  const { requests, ledger } = topic
  const source = ['-b', requests.brokers.addresses.join(), '-t', requests.topic, '-p', '0', '-o', 'beginning']
  const settings = ['-X', `isolation.level=read_${isolation}`, '-X', 'fetch.wait.max.ms=50']
  const { stdout, stderr } = await runProgram('kcat', ['-C', '-e', '-J', '-m', '60', ...source, ...settings], {
    withinMs: 60_000
  })
  const records = stdout.split('\n').filter(Boolean).map((line): Received => {
    const { offset, key, payload } = JSON.parse(line) as { offset: number, key: string | null, payload: string | null }
    return { offset, type: 'message', key, value: payload }
  })
  return [
    { kind: 'kcat: delivered', subject: isolation, value: listRecords(topic, records, isolation) },
    {
      kind: 'kcat: end reached',
      subject: isolation,
      value: ledger.name(Number(/Reached end .* at offset (\d+)/.exec(stderr)![1]))
    }
  ]
}
