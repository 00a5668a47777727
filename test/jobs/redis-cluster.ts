/** A real Redis Cluster of three primaries, which ends with the test. */
import { Redis } from 'ioredis'
import type { Teardowns } from '../broker/kit.ts'
import { until } from '../support/until.ts'
import { RedisServer } from './redis-server.ts'

export interface Member {
  readonly server: RedisServer
  readonly client: Redis
  readonly id: string
}

const slotRanges = [[0, 5460], [5461, 10_922], [10_923, 16_383]] as const

export class RedisCluster {
  readonly members: Member[] = []
  readonly #t: Teardowns
  readonly #flags: readonly string[]

  private constructor (t: Teardowns, nodeTimeoutMs: number) {
    this.#t = t
    this.#flags = [
      ...['--cluster-node-timeout', String(nodeTimeoutMs), '--cluster-replica-validity-factor', '0'],
      ...['--cluster-allow-replica-migration', 'no', '--repl-diskless-sync-delay', '0']
    ]
  }

  /** The first three members are the primaries, and the next ones their replicas, in the same order. */
  static async start (t: Teardowns, { replicas = 0, nodeTimeoutMs = 60_000 } = {}): Promise<RedisCluster> {
    const cluster = new RedisCluster(t, nodeTimeoutMs)
    for (const [index, range] of slotRanges.entries()) {
      await cluster.add(async client => {
        await client.call('CLUSTER', 'SET-CONFIG-EPOCH', index + 1)
        await client.call('CLUSTER', 'ADDSLOTSRANGE', ...range)
      })
    }
    for (let index = 0; index < replicas; index++) await cluster.add()
    await cluster.settle()
    for (const [index, { client }] of cluster.members.slice(3).entries()) {
      await client.call('CLUSTER', 'REPLICATE', cluster.members[index % 3]!.id)
    }
    await cluster.settle()
    return cluster
  }

  get url (): string {
    return this.members[0]!.server.url
  }

  /** Adds a node without slots. */
  async add (prepare?: (client: Redis) => Promise<void>): Promise<Member> {
    const server = await RedisServer.start(this.#t, { isCluster: true, hasSlots: false, flags: this.#flags })
    const client = new Redis(server.url, { maxRetriesPerRequest: null, retryStrategy: () => 50 }).on('error', () => {})
    this.#t.teardown(() => client.disconnect())
    await prepare?.(client)
    for (const other of this.members) {
      await other.client.call('CLUSTER', 'MEET', '127.0.0.1', server.port, server.busPort)
    }
    const member = { server, client, id: await client.cluster('MYID') }
    this.members.push(member)
    return member
  }

  /** Waits until all nodes agree on the roles and slots, and the replicas follow their primaries. */
  async settle (): Promise<void> {
    await until(async () => {
      const views = await Promise.all(this.members.map(async ({ client }) => {
        const lines = String(await client.cluster('NODES')).trim().split('\n').map(line => line.split(' '))
        const state = await client.cluster('INFO') + await client.info('replication') + lines.join()
        if (lines.length < this.members.length || /[:,]fail\b|handshake|link_status:down/.test(state)) return undefined
        return lines.map(words => [words[0], words[3], ...words.slice(8)].join()).sort().join()
      }))
      return views.every(view => view !== undefined && view === views[0])
    }, 'the cluster has settled')
  }

  async ownerOf (key: string, asked = this.members[0]!): Promise<Member> {
    const slot = await asked.client.cluster('KEYSLOT', key)
    const [, , primary] = (await asked.client.cluster('SLOTS')).find(([first, last]) => first <= slot && slot <= last)!
    return this.members.find(({ id }) => id === primary![2])!
  }

  async replicaOf ({ id }: Member): Promise<Member> {
    const [line] = await this.members[0]!.client.call('CLUSTER', 'REPLICAS', id) as string[]
    return this.members.find(member => line!.startsWith(member.id))!
  }

  /** Moves a key's slot as `redis-cli --cluster reshard` does. `between` runs before and after each key moves. */
  async migrate (key: string, to: Member, between: () => Promise<unknown> = async () => {}): Promise<void> {
    const [slot, from] = [await to.client.cluster('KEYSLOT', key), await this.ownerOf(key)]
    if (from === to) return
    await to.client.call('CLUSTER', 'SETSLOT', slot, 'IMPORTING', from.id)
    await from.client.call('CLUSTER', 'SETSLOT', slot, 'MIGRATING', to.id)
    for (;;) {
      await between()
      const [next] = await from.client.cluster('GETKEYSINSLOT', slot, 1)
      if (next === undefined) break
      await from.client.call('MIGRATE', '127.0.0.1', to.server.port, next, 0, 60_000)
    }
    for (const { client } of new Set([to, from, ...this.members])) {
      // Replicas refuse this, and learn it from their primaries.
      await client.call('CLUSTER', 'SETSLOT', slot, 'NODE', to.id).catch(() => {})
    }
  }

  /** Sends a command to the node of its key, or to all if it has none. Their counts are added up. */
  async call (...words: readonly string[]): Promise<string> {
    if (!/^(FLUSHALL|CONFIG|DBSIZE|EVAL)$/.test(words[0]!)) {
      return await (await this.ownerOf(words[1]!)).server.call(...words)
    }
    const responses = await Promise.all(this.members.map(({ server }) => server.call(...words)))
    if (!responses[0]!.startsWith(':')) return responses[0]!
    return `:${responses.reduce((sum, response) => sum + Number(response.slice(1)), 0)}`
  }

  async age (prefix: string, ms: number): Promise<void> {
    await Promise.all(this.members.map(({ server }) => server.age(prefix, ms)))
  }
}
