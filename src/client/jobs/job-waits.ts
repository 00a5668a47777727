/**
 * A pool of connections for long polls. Each connection carries one request at a time, because a long poll blocks all
 * later responses on its connection.
 */
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { ClosedError } from '../errors/connection-error.ts'
import { RingMQError } from '../errors/error.ts'

const waitsMax = 1000
const idleMax = 100

interface Pooled {
  readonly node: number
  readonly connection: Connection
}

export class JobWaits {
  readonly #cluster: Cluster
  /** The idle connections, which all lead to the same broker. */
  #idle: Pooled[] = []
  #used = 0
  #idleMax = idleMax

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Calls `run` with exclusive use of one pooled connection, which returns to the pool afterwards.
   * @param run  receives a connect function, which returns the same connection to a broker for as long as it stays open
   * @throws RingMQError  TOO_MANY_WAITING
   */
  async with<T> (run: (connect: (node: number) => Promise<Connection>) => Promise<T>): Promise<T> {
    if (this.#used >= waitsMax) {
      throw new RingMQError('TOO_MANY_WAITING', `${waitsMax} requests are already waiting for jobs`, { canRetry: true })
    }
    this.#used++
    let pooled: Pooled | undefined
    let isOver = false
    let attempts = 0
    try {
      return await run(async node => {
        if (isOver) throw new ClosedError()
        if (pooled?.node === node && pooled.connection.isOpen) return pooled.connection
        pooled?.connection.close()
        const attempt = ++attempts
        // What has ended this call's connection may have ended the idle ones too, without their noticing.
        if (attempt > 1) this.#closeIdle()
        const opened = this.#takeIdle(node) ?? { node, connection: await this.#cluster.openTo(node) }
        if (!isOver && attempt === attempts) return (pooled = opened).connection
        // The caller gave up on this attempt while it was connecting. Close the connection, so it cannot be used.
        opened.connection.close()
        throw new ClosedError()
      })
    } catch (error) {
      // Close the connection, or a long poll still waiting at the broker could reserve jobs that no worker receives.
      pooled?.connection.close()
      throw error
    } finally {
      isOver = true
      this.#used--
      if (pooled?.connection.isOpen === true) this.#keep(pooled)
    }
  }

  /** Closes the idle connections now, and the others when they are returned. */
  close (): void {
    this.#idleMax = 0
    this.#closeIdle()
  }

  #closeIdle (): void {
    for (const { connection } of this.#idle.splice(0)) connection.close()
  }

  #keep (pooled: Pooled): void {
    if (this.#idle.push(pooled) > this.#idleMax) this.#idle.shift()!.connection.close()
  }

  #takeIdle (node: number): Pooled | undefined {
    if (this.#idle.some(pooled => pooled.node !== node)) this.#closeIdle()
    while (this.#idle.length > 0) {
      const pooled = this.#idle.pop()!
      if (pooled.connection.isOpen) return pooled
    }
    return undefined
  }
}
