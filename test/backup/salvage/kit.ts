/** A folder with a store and with the data folders of real brokers, for the tests of salvage and replay. */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Broker, type BrokerOptions, RingMQ } from '../../../src/index.ts'
import { type Output, runHere } from '../../cli/in-process.ts'
import { readTopic } from '../../compat/0.1.0-second/contents.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'

export interface Running extends AsyncDisposable {
  readonly broker: Broker
  readonly sdk: RingMQ
  /** Runs a command against this broker, and throws if it fails. */
  run(line: string): Promise<Output>
  values(topic: string): Promise<string[]>
}

export class Site {
  readonly #t: Test
  readonly #folder: string
  readonly store: string

  private constructor (t: Test, folder: string, store = join(folder, 'store')) {
    this.#t = t
    this.#folder = folder
    this.store = store
  }

  static async open (t: Test, store?: string): Promise<Site> {
    return new Site(t, await temporaryFolder(t), store)
  }

  path (...names: string[]): string {
    return join(this.#folder, ...names)
  }

  copy (from: string, to: string): void {
    cpSync(this.path(from), this.path(to), { recursive: true, filter: path => !path.endsWith('/lock') })
  }

  /** Runs a command. Those of `ringmq backup` get the store. */
  async attempt (line: string): Promise<Output> {
    return await runHere(this.#t, [...line.split(' '), ...line.startsWith('backup') ? ['--store', this.store] : []])
  }

  async run (line: string): Promise<Output> {
    const output = await this.attempt(line)
    if (output.code !== 0) throw new Error(`${line}: ${output.stderr}`)
    return output
  }

  async start (name: string, options: BrokerOptions = {}): Promise<Running> {
    const broker = await openBroker(this.#t, { dataDir: this.path(name), threads: 1, archiveGraceMs: 0, ...options })
    const sdk = new RingMQ({ brokers: broker.address, timeout: 60_000 })
    return {
      broker,
      sdk,
      run: async line => await this.run(`${line} --broker ${broker.address} --timeout 60s`),
      values: async topic => (await readTopic(sdk, topic, 'read-committed')).map(({ value }) => String(value)),
      async [Symbol.asyncDispose] () {
        await sdk.close()
        await broker.close()
      }
    }
  }

  /** Salvages the folders, and returns the output of the finishing step with the backup's id. */
  async salvage (...names: string[]): Promise<Output & { readonly id: string }> {
    for (const name of names) await this.run(`backup salvage --data-dir ${this.path(name)}`)
    const output = await this.run('backup salvage --finish')
    const id = /made backup (\S+)/.exec(output.stdout)![1]!
    await this.run(`backup verify ${id}`)
    return { ...output, id }
  }

  async restore (id: string, options: BrokerOptions = {}): Promise<Running> {
    return await this.start(id, { ...options, restoreFrom: this.store, restoreBackup: id })
  }
}
