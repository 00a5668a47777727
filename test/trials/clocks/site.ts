/** Three broker processes whose clocks can be shifted, with one of each thing that a wrong date could end early. */
import assert from 'node:assert/strict'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { RingMQ } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'

export const monthMs = 30 * 86_400_000
const preload = `${process.env.NODE_OPTIONS ?? ''} --import ${new URL('shifted-clock.ts', import.meta.url).href}`
const topic = 'orders'
const partitions = [0, 1, 2]

export class Site implements AsyncDisposable {
  readonly cluster: Cluster
  readonly client: RingMQ
  readonly #folder: string
  #rounds = 0
  readonly #results: number[] = []

  private constructor (cluster: Cluster, folder: string) {
    this.cluster = cluster
    this.#folder = folder
    this.client = new RingMQ({ brokers: cluster.addresses, timeout: '90s' })
  }

  /** @param roots  the checkouts of the brokers that are not today's, by index. They get none of the `flags`. */
  static async start (
    folder: string,
    flags: readonly string[] = [],
    roots: readonly string[] = [],
    aheadMs = 0
  ): Promise<Site> {
    const file = (index: number): string => join(folder, `clock-${index}`)
    for (const index of partitions) await writeFile(file(index), String(aheadMs))
    const cluster = await Cluster.start({
      network: await openNetwork('plain', 3),
      folder,
      // The long election timeout keeps a pause of the machine from replacing a leader.
      flags: ['--threads', '2', '--raft-election-rtt', '60', ...flags],
      foundedBy: roots[0],
      each: index => ({
        env: { NODE_OPTIONS: preload, CLOCK_FILE: file(index) },
        ...roots[index] !== undefined && { root: roots[index] }
      })
    })
    const site = new Site(cluster, folder)
    // A short segment.ms makes a compacted topic check its retention every second.
    const config = { 'cleanup.policy': 'compact,delete', 'segment.ms': '1000' }
    await site.client.admin().ensureTopic({ name: topic, partitions: 3, replicas: 3, config })
    await site.client.admin().ensureTopic({ name: 'later', partitions: 3, replicas: 3 })
    const dedup = { 'ringmq.dedup': 'id', 'ringmq.dedup.ttl.ms': '86400000' }
    await site.client.admin().ensureTopic({ name: 'once', partitions: 3, replicas: 3, config: dedup })
    await cluster.isHealthy(topic, 90_000)
    return site
  }

  async shift (index: number, ms: number): Promise<void> {
    const file = join(this.#folder, `clock-${index}`)
    await writeFile(`${file}.new`, String(ms))
    await rename(`${file}.new`, file)
  }

  /** Stores messages, an idle group's offsets, a job's result, and a message and a job that are due in three days. */
  async store (): Promise<void> {
    const [producer, jobs, round] = [this.client.producer(), this.client.jobs(), ++this.#rounds]
    await Promise.all(partitions.flatMap(partition => [
      producer.send({ topic, partition, key: `key ${round}`, value: 'order' }),
      producer.send({ topic: 'once', partition, value: 'order', headers: { 'ringmq-id': `${round}` } }),
      producer.send({ topic: 'later', partition, value: 'reminder', delay: '3d' })
    ]))
    await this.client.admin().resetOffsets(`group-${round}`, { topic, to: 'latest' })
    await jobs.put('later', 'reminder', { delay: '3d' })
    this.#results.push(await jobs.put('now', 'work', { keep: '1d' }))
    await jobs.complete((await jobs.reserve('now', { timeout: '60s' }))!, 'result')
  }

  /** Counts what is left of all that {@link store} has stored, and the delayed things that have arrived. */
  async count (): Promise<Record<string, number>> {
    const [admin, jobs] = [this.client.admin(), this.client.jobs()]
    const messagesOf = async (name: string): Promise<number> => {
      let count = 0
      for (const { index: partition, start, end } of (await admin.getTopicInfo(name)).partitions) {
        for (let offset = start; offset < end;) {
          const { messages, nextOffset } = await this.client.reader({ topic: name }).fetch({ partition, offset })
          ;[count, offset] = [count + messages.length, nextOffset]
        }
      }
      return count
    }
    const statuses = await Promise.all(this.#results.map(async id => await jobs.status(id)))
    return {
      messages: await messagesOf(topic) + await messagesOf('once'),
      groups: (await admin.listGroups()).length,
      results: statuses.filter(({ state }) => state === 'done').length,
      dueMessages: await messagesOf('later'),
      dueJobs: (await jobs.stats('later')).ready
    }
  }

  get untouched (): Record<string, number> {
    const rounds = this.#rounds
    return { messages: 6 * rounds, groups: rounds, results: rounds, dueMessages: 0, dueJobs: 0 }
  }

  /** Asserts that nothing has gone or come early, and that a message that is sent again is still a duplicate. */
  async assertUntouched (): Promise<void> {
    const copy = { topic: 'once', value: 'order', headers: { 'ringmq-id': '1' } }
    await Promise.all(partitions.map(async partition => await this.client.producer().send({ ...copy, partition })))
    assert.deepEqual(await this.count(), this.untouched)
  }

  async page (index: number, path: string): Promise<string> {
    return await (await fetch(`http://${this.cluster.addresses[index]}${path}`)).text()
  }

  async metric (index: number, name: string): Promise<number> {
    return Number(new RegExp(`^ringmq_${name} (.*)$`, 'm').exec(await this.page(index, '/metrics'))![1])
  }

  async clockAlerts (): Promise<string[]> {
    const { firing } = await this.client.admin().listAlerts()
    return firing.filter(({ rule }) => rule === 'ClockWrong').map(({ summary }) => summary)
  }

  /** Makes this broker the leader of the messages once it is fit, so that its copies are the ones read. */
  async lead (index: number, command: (...words: string[]) => Promise<unknown>): Promise<void> {
    await until(async () => !(await this.page(index, '/health')).includes('unfit'))
    for (const partition of partitions) {
      await command('cluster', 'transfer-leader', topic, `${partition}`, '--to', this.cluster.nodes[index]!.name)
    }
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.client.close()
    await this.cluster.close()
  }
}
