/**
 * A consumer group of one client: whether its members go on by themselves, skip nothing, and find again what they
 * committed.
 */
import { inspect } from 'node:util'
import { type ClusterClient, sleep } from '../../../support/cluster-client.ts'
import { committedOffsets } from '../../cluster/group-offsets.ts'
import { type Client, type Member, type Target, until } from '../client.ts'

const membersCount = 2
/** For members whose library waits a minute or more before it asks again, on a machine that does much else. */
const withinMs = 240_000
const leaveMsMax = 60_000

export class WatchedGroup {
  readonly client: Client
  readonly #target: Target
  readonly #id: string
  readonly #partitions: readonly number[]
  readonly #members: Member[] = []

  private constructor (client: Client, target: Target, id: string, partitions: number) {
    this.client = client
    this.#target = target
    this.#id = id
    this.#partitions = Array.from({ length: partitions }, (_, partition) => partition)
  }

  static async join (client: Client, target: Target, id: string, partitions: number): Promise<WatchedGroup> {
    const group = new WatchedGroup(client, target, id, partitions)
    for (let i = 0; i < membersCount; i++) group.#members.push(await client.join!(target, id))
    return group
  }

  /**
   * Waits until the group has read and committed all of these records, and each member has read something new.
   * @param records  as `partition-offset`
   * @throws when a member ends, or does not go on
   */
  async goesOn (records: ReadonlySet<string>, brokers: ClusterClient): Promise<void> {
    const before = this.#members.map(({ received }) => received.size)
    const missing = new Set(records)
    await until('each member goes on, and no record is skipped', this.#members, () => {
      for (const { received } of this.#members) {
        for (const record of missing) if (received.has(record)) missing.delete(record)
      }
      return missing.size === 0 && this.#members.every(({ received }, i) => received.size > before[i]!)
    }, withinMs).catch((error: Error) => {
      throw new Error(`${error.message}; missing are ${missing.size} records: ${[...missing].slice(0, 10).join(' ')}`, {
        cause: error
      })
    })
    const ends = new Map<number, number>()
    for (const record of records) {
      const [partition, offset] = record.split('-').map(Number) as [number, number]
      ends.set(partition, Math.max(ends.get(partition) ?? 0, offset + 1))
    }
    const deadline = performance.now() + withinMs
    for (
      let found = await this.#committed(brokers);
      [...ends].some(([partition, end]) => found.get(partition)! < end);
      found = await this.#committed(brokers)
    ) {
      if (performance.now() > deadline) {
        throw new Error(`not within ${withinMs} ms: ${inspect(found)} are committed, ${inspect(ends)} were read`)
      }
      await sleep(100)
    }
  }

  async #committed (brokers: ClusterClient): Promise<Map<number, number>> {
    return await committedOffsets(brokers, this.#id, this.#target.topic, this.#partitions)
  }

  /** @throws when the coordinator has an older offset than one whose commit was acknowledged before it was asked */
  async findsCommits (brokers: ClusterClient): Promise<void> {
    const acknowledged = this.#partitions.map(partition =>
      Math.max(-1, ...this.#members.map(({ committed }) => committed.get(partition) ?? -1))
    )
    const found = await this.#committed(brokers)
    const lost = this.#partitions.filter(partition => found.get(partition)! < acknowledged[partition]!)
    if (lost.length > 0) {
      throw new Error(
        `lost commits: ${
          lost.map(partition =>
            `partition ${partition} is at ${found.get(partition)}, acknowledged was ${acknowledged[partition]}`
          ).join(', ')
        }`
      )
    }
  }

  /** A library that hangs is left behind. */
  async leave (): Promise<void> {
    await Promise.all(
      this.#members.map(async member => await Promise.race([member.close().catch(() => {}), sleep(leaveMsMax)]))
    )
  }
}
