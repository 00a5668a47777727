/** The broker under trial: its process, its one topic, its files and its log. */
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { dirtyMarkersOf } from '../../../src/storage/log/journal/journal-format.ts'
import { journalTuning } from '../../../src/storage/log/journal/thread-journals.ts'
import { paddingTuning } from '../../../src/storage/log/writing/padding.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { RawClient } from '../../support/raw-client.ts'
import { batchOf, createTopic, readAll, type ReadRecord } from '../../broker/requests.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { until } from '../../support/until.ts'
import { Ledger, type Loss, type SegmentFile } from './ledger.ts'
import type { LoopDisk } from './loop-disk.ts'

export const flushModes = ['always', 'interval', 'os'] as const
export type FlushMode = typeof flushModes[number]
export const flushIntervalMs = 200

const topic = 'trial'

/**
 * With five partitions, one of two threads has the three logs that a journal needs. A flood needs sixteen. Unsynced
 * logs need larger segments and records, because only those that grow quickly beyond 128 KiB are padded.
 */
function sizesOf ({ mode, floods }: SubjectOptions): Record<'partitions' | 'segmentBytes' | 'valueBytesMax', number> {
  if (floods === true) return { partitions: 32, segmentBytes: 3 << 20, valueBytesMax: 1000 }
  return mode === 'always'
    ? { partitions: 5, segmentBytes: 128 * 1024, valueBytesMax: 8000 }
    : { partitions: 5, segmentBytes: 384 * 1024, valueBytesMax: 20_000 }
}

export interface SubjectOptions {
  readonly mode: FlushMode
  /** Whether each round writes so much at once that the journal's records and files grow. */
  readonly floods?: boolean
  /** The checkout whose broker runs. */
  readonly root: string
  /** Returns a random integer from 0 up to `end`, exclusive. */
  readonly below: (end: number) => number
}

/** Returns the environment of a broker that has witness.ts preloaded. */
export const witnessEnv = ({ scratch }: LoopDisk) => ({
  NODE_OPTIONS: `--import=${import.meta.resolve('./witness.ts')}`,
  // The witness is loaded before the broker turns this cache on, and starts are most of the trial's cost.
  NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'),
  WITNESS_FAILURES: join(scratch, 'failures'),
  WITNESS_BOOT_ID: join(scratch, 'boot-id')
})

interface ErrorLine extends Loss {
  readonly path?: string
  readonly topic?: string
  readonly partition?: number
}

export class Subject {
  readonly ledgers: readonly Ledger[]
  process!: BrokerProcess
  acknowledgedCount = 0
  /** The log of all earlier processes. */
  earlierLog = ''
  readonly #options: SubjectOptions
  readonly #dataDir: string
  readonly #env: ReturnType<typeof witnessEnv>
  #client!: RawClient
  #topicId: string | undefined

  constructor (disk: LoopDisk, options: SubjectOptions) {
    this.#options = options
    this.ledgers = Array.from({ length: sizesOf(options).partitions }, () => new Ledger())
    this.#dataDir = join(disk.folder, 'data')
    this.#env = witnessEnv(disk)
    this.changeBootId()
  }

  changeBootId (): void {
    fs.writeFileSync(this.#env.WITNESS_BOOT_ID, `${crypto.randomUUID()}\n`)
  }

  async start (): Promise<void> {
    const { mode, root, below } = this.#options
    const flags = `--log-flush ${mode} --log-flush-interval-ms ${flushIntervalMs} --threads ${below(8) === 0 ? 2 : 1}`
    if (this.#topicId !== undefined) this.earlierLog += this.process.errors
    fs.writeFileSync(this.#env.WITNESS_FAILURES, '')
    this.process = BrokerProcess.spawn({ dataDir: this.#dataDir, root, env: this.#env, flags: flags.split(' ') })
    await this.#connect()
    const { partitions, segmentBytes } = sizesOf(this.#options)
    const config = { 'segment.bytes': String(segmentBytes), 'retention.ms': '-1' }
    this.#topicId ??= (await createTopic(this.#client, topic, partitions, config)).replaceAll('-', '')
  }

  async #connect (): Promise<void> {
    this.#client = await RawClient.connect((await this.process.ready()).address)
  }

  /** Sends one record to each partition, without a retry. @returns whether all were acknowledged */
  async write (valueBytesMax = sizesOf(this.#options).valueBytesMax): Promise<boolean> {
    const { mode, below } = this.#options
    const values = this.ledgers.map(ledger => ledger.newValue(20 + below(valueBytesMax)))
    const { topics } = await this.#client.call(apis.produce, 9, {
      acks: -1,
      timeoutMs: 2000,
      topics: [{ name: topic, partitions: values.map((value, index) => ({ index, records: batchOf([value]) })) }]
    })
    const accepted = topics[0]!.partitions.filter(({ errorCode }) => errorCode === 0)
    for (const { index, baseOffset } of accepted) {
      this.ledgers[index]!.acknowledge(baseOffset, values[index]!)
      if (mode === 'always') this.ledgers[index]!.promise()
    }
    this.acknowledgedCount += accepted.length
    if (accepted.length < values.length) await sleep(100)
    return accepted.length === values.length
  }

  /** Sends `count` requests at once. The end of the process may cut them off. */
  writeAhead (count: number, valueBytesMax?: number): Array<Promise<unknown>> {
    return Array.from({ length: count }, async () =>
      await this.write(valueBytesMax).catch(error => {
        if (!this.#client.isClosed) throw error
      }))
  }

  async read (partition: number): Promise<ReadRecord[]> {
    let result: ReadRecord[] | Error = []
    await until(async () => {
      // The broker has to close the connection if a read fails in the middle of a response.
      if (this.#client.isClosed) await this.#connect()
      result = await readAll(this.#client, topic, partition).catch(async (error: Error) => await sleep(100, error))
      return Array.isArray(result)
    }).catch(() => {
      // This tells a fault of the broker from files that the kernel refuses to every reader.
      const { stderr } = spawnSync('cksum', this.#files(partition, ''), { encoding: 'utf8' })
      throw new Error(
        `partition ${partition} stays unreadable: ${String(result)}; ${stderr || 'its files are readable'}`
      )
    })
    return result
  }

  /** Returns the partition's segments, oldest first. */
  segments (partition: number): Array<{ path: string, base: number }> {
    return this.#files(partition, '.log').map(path => ({ path, base: Number.parseInt(basename(path)) }))
  }

  readSegments (partition: number): SegmentFile[] {
    return this.segments(partition).map(({ path, base }) => ({ base, bytes: fs.readFileSync(path) }))
  }

  get paddedCount (): number {
    const sizes = this.ledgers.map((_, partition) => fs.statSync(this.segments(partition).at(-1)!.path).size)
    return sizes.filter(size => size > 0 && size % paddingTuning.unitBytes === 0).length
  }

  get usesJournal (): boolean {
    return this.ledgers.some((_, partition) => this.#files(partition, '.ticket').length > 0)
  }

  /** Whether a journal that a dirty marker names has a file above the usual size. */
  get usesGrownJournal (): boolean {
    const names = this.ledgers.flatMap((_, partition) => this.#files(partition, '.ticket')).map(path => basename(path))
    return [...new Set(dirtyMarkersOf(names).map(({ journalId }) => journalId))]
      .flatMap(id => fs.globSync(join(this.#dataDir, 'meta', `journal-${id}-*`)))
      .some(path => (fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0) > journalTuning.fileBytes)
  }

  /** The path of each write or sync that has failed in this process. */
  get failures (): string[] {
    return fs.readFileSync(this.#env.WITNESS_FAILURES, 'utf8').split('\n').slice(0, -1)
  }

  /** Returns the failures that have no error line of their own. */
  unreported (failures: readonly string[]): string[] {
    const lines = Map.groupBy(this.#errors('a disk operation failed'), ({ path }) => path)
    return failures.filter(path => lines.get(path)?.pop() === undefined)
  }

  reportedLosses (partition: number): Loss[] {
    return this.#errors('the log has lost records').filter(line => line.topic === topic && line.partition === partition)
  }

  #errors (message: string): ErrorLine[] {
    return this.process.errors.split('\n').slice(0, -1)
      .filter(line => line.includes('"level":"error"') && line.includes(`"msg":"${message}`))
      .map(line => JSON.parse(line) as ErrorLine)
  }

  #files (partition: number, ending: string): string[] {
    const folder = join(this.#dataDir, 'topics', `${this.#topicId}-${partition}`)
    return fs.readdirSync(folder).filter(name => name.endsWith(ending)).sort().map(name => join(folder, name))
  }
}
