/** An application with three consumers of one client. Its group has the client's name. */
import assert from 'node:assert/strict'
import type { Rig } from '../../stream-processors/rig.ts'
import type { Login } from '../login.ts'
import { HistoryFile } from './history-file.ts'
import { GroupHistory } from './history.ts'
import { type ClientName, Host, type Protocol } from './host.ts'
import { hasType } from './steps.ts'

export const topic = 'numbers'
export const partitions = 6
const instances = 3

export class Service {
  readonly group: ClientName
  readonly history = new GroupHistory()
  readonly file: HistoryFile
  readonly #rig: Rig
  readonly #sent: readonly number[]
  #host!: Host

  /** @param sent  the number of records in each partition, which grows during the trial */
  constructor (rig: Rig, client: ClientName, sent: readonly number[]) {
    this.group = client
    this.file = new HistoryFile(rig, client, this.history)
    this.#rig = rig
    this.#sent = sent
  }

  async start (protocol: Protocol, login: Login): Promise<void> {
    const { group, file } = this
    this.#host = await Host.start(this.#rig, { client: group, name: group, topic, group, file, login })
    for (let i = 0; i < instances; i++) this.#host.open(protocol)
    await this.settles(protocol)
  }

  /** Replaces the consumers, one or two at a time. An old one closes when its successor has read a record. */
  async deploy (): Promise<void> {
    for (let left = instances; left > 0;) {
      const names = Array.from({ length: Math.min(left, 1 + this.#rig.below(2)) }, () => this.#host.open('consumer'))
      for (const name of names) {
        await this.#rig.eventually(() => assert.ok(this.history.readers.has(name), `${name} has read nothing`))
      }
      await this.#host.close(names.length)
      left -= names.length
    }
  }

  /** Replaces each consumer in turn with one of another protocol. The group must keep reading all partitions. */
  async migrate (protocol: Protocol): Promise<void> {
    for (let i = 0; i < instances; i++) {
      this.#host.open(protocol)
      await this.progresses()
      await this.#host.close(1)
    }
    await this.settles(protocol)
  }

  /** Waits until the group has read a record of each partition that was sent after this call. */
  async progresses (): Promise<void> {
    const goal = this.#sent.map(count => count + 1)
    await this.#rig.eventually(() => this.history.assertRead(goal))
  }

  /** Waits until the consumers have equal shares and read them with this protocol. */
  async settles (protocol: Protocol): Promise<void> {
    const expected = this.#host.consumers.flatMap(name => Array<string>(partitions / instances).fill(name)).sort()
    await this.#rig.eventually(() => assert.deepEqual([...this.history.owners.values()].sort(), expected))
    await this.progresses()
    await hasType(this.#rig, this.group, protocol)
  }

  async stop (): Promise<void> {
    await this.#host.close()
  }
}
