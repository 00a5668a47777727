/** A topic and a share group of the same name, with the history of the group's consumers. */
import { hasNoLag } from '../../stream-processors/offsets.ts'
import { type Rig, waitMsMax } from '../../stream-processors/rig.ts'
import { HistoryFile } from '../groups/history-file.ts'
import { type ClientName, Host } from '../groups/host.ts'
import { hasType, listCounts } from '../groups/steps.ts'
import { ShareHistory, type Task } from './history.ts'

interface QueueOptions {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly isOrdered: boolean
  readonly lockMs: number
  /** By default, as long as a lock. */
  readonly sessionMs?: number
}

export class Queue {
  readonly name: string
  /** The topics that new hosts read. */
  readonly topics: string[]
  readonly history: ShareHistory
  readonly file: HistoryFile
  readonly hosts: Host[] = []
  readonly #rig: Rig
  readonly #producer

  private constructor (rig: Rig, { name, isOrdered }: QueueOptions) {
    this.name = name
    this.topics = [name]
    this.history = new ShareHistory(isOrdered)
    this.file = new HistoryFile(rig, name, this.history)
    this.#rig = rig
    this.#producer = rig.client.producer({ compression: 'gzip' })
  }

  static async create (rig: Rig, options: QueueOptions): Promise<Queue> {
    const { name, partitions, replicas, isOrdered, lockMs } = options
    await rig.client.admin().createTopic({ name, partitions, replicas })
    await rig.cluster.isHealthy(name, waitMsMax, replicas)
    await rig.client.admin().alterGroup(name, {
      'share.auto.offset.reset': 'earliest',
      'share.record.lock.duration.ms': String(lockMs),
      'share.session.timeout.ms': String(options.sessionMs ?? lockMs),
      'share.heartbeat.interval.ms': '2000',
      ...isOrdered && { 'ringmq.share.order': 'key', 'ringmq.share.backoff.ms': '100' }
    })
    return new Queue(rig, options)
  }

  async addHost (client: ClientName): Promise<Host> {
    const { name, file, hosts } = this
    const host = await Host.start(this.#rig, {
      client,
      name: `${name}-${hosts.length}`,
      topic: this.topics.join(),
      group: name,
      file
    })
    hosts.push(host)
    return host
  }

  async send (tasks: readonly Task[], topic = this.name): Promise<void> {
    await this.#producer.sendBatch(tasks.map(task => ({ topic, ...this.history.plan(task) })))
  }

  /** Waits until both the handlers and the brokers have finished every record, and closes the consumers. */
  async drain (retryTopics: readonly string[] = []): Promise<void> {
    await this.#rig.eventually(() => this.history.assertFinished())
    await hasNoLag(this.#rig, this.name, [...this.topics, ...retryTopics])
    await hasType(this.#rig, this.name, 'share')
    await Promise.all(this.hosts.map(async host => await host.close()))
    console.log(`${this.name}: ${listCounts(this.history.counts)}`)
  }
}
