/** A broker with a compacted topic, which this version or release be458845 runs and backs up. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { projectRoot } from '../../support/folders.ts'
import { startCommand } from '../../support/start-command.ts'
import { startRingmq, type Subject } from '../../support/programs/subjects.ts'
import { seededRandom, uuidHex } from '../../../src/base/prng.ts'
import { type RingMQ, startBroker } from '../../../src/index.ts'
import { readTopic } from '../../compat/0.1.0-second/contents.ts'
import { importBridge } from '../../compat/kit/installation.ts'
import { until } from '../../support/until.ts'

const topic = 'accounts'
const keyCount = 1000
const config = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' }

export interface Made {
  readonly id: string
  readonly createdMs: number
  readonly bytes: number
  readonly uploadedBytes: number
  readonly stderr: string
  /** The value of each key at the time of the backup. */
  readonly table: ReadonlyMap<string, string>
}

interface Program {
  readonly root?: string
  /** How far its clock is ahead. */
  readonly skewMs?: number
  readonly nodeFlags?: readonly string[]
}

export class Accounts implements AsyncDisposable {
  table = new Map<string, string>()
  readonly #folder: string
  readonly #random = seededRandom(1)
  #broker: Subject | undefined

  constructor (folder: string) {
    this.#folder = folder
  }

  get dataDir (): string {
    return join(this.#folder, 'data')
  }

  async restart (root = projectRoot): Promise<void> {
    await this[Symbol.asyncDispose]()
    const flags = ['--jobs-port', '0']
    this.#broker = await startRingmq({ flush: 'os', threads: 1, dataDir: this.dataDir, keepData: true, root, flags })
  }

  async fill (): Promise<void> {
    await using sdk = await this.#connect()
    await sdk.admin().createTopic({ name: topic, config })
    await this.#set(sdk, Array.from({ length: keyCount }, (_, key) => key))
  }

  /** Changes a few keys, always including the one that was written last, and waits for their compaction. */
  async change (count = 5): Promise<void> {
    await using sdk = await this.#connect()
    await this.#set(sdk, [...Array.from({ length: count - 1 }, () => this.#random.uint32() % keyCount), keyCount - 1])
    await until(async () => {
      await new Promise(resolve => setTimeout(resolve, 500))
      return (await readTopic(sdk, topic, 'read-committed')).length === keyCount
    }, 'the topic is compacted')
  }

  async backUp (store: string, program?: Program): Promise<Made> {
    const { stdout, stderr } = await this.run(`create --broker ${this.#address} --timeout 1m --json`, store, program)
    return { ...JSON.parse(stdout), stderr, table: new Map(this.table) }
  }

  /** Runs a command of `ringmq backup`. */
  async run (line: string, store: string, { root = projectRoot, skewMs = 0, nodeFlags }: Program = {}) {
    const clock = `--import=data:text/javascript,const now=Date.now;Date.now=()=>now()+${skewMs}`
    const words = [
      ...startCommand(root, nodeFlags).slice(1, -1),
      'backup',
      ...line.split(' '),
      '--store',
      join(this.#folder, store)
    ]
    return await promisify(execFile)(process.execPath, [clock, ...words], { cwd: root })
  }

  /** @throws  unless the backup verifies, and restores the table of its time */
  async check (store: string, { id, table }: Made): Promise<void> {
    await this.run(`verify ${id}`, store)
    const restore = { dataDir: join(this.#folder, id), restoreFrom: join(this.#folder, store), restoreBackup: id }
    await using broker = await startBroker({ ...restore, port: 0, jobsPort: 0, threads: 1, loggingLevel: 'fatal' })
    await using sdk = await this.#connect(broker.address)
    const messages = await readTopic(sdk, topic, 'read-committed')
    assert.deepEqual(new Map(messages.map(({ key, value }) => [String(key), String(value)])), table)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.#broker?.stop()
    this.#broker = undefined
  }

  get #address (): string {
    return `127.0.0.1:${this.#broker!.port}`
  }

  async #connect (brokers = this.#address): Promise<RingMQ> {
    return new (await importBridge()).client.RingMQ({ brokers, timeout: '1m' })
  }

  async #set (sdk: RingMQ, keys: readonly number[]): Promise<void> {
    const messages = keys.map(key => ({ topic, key: String(key), value: uuidHex(this.#random).repeat(6) }))
    await sdk.producer().sendBatch(messages)
    for (const { key, value } of messages) this.table.set(key, value)
  }
}
