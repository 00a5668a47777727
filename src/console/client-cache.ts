/** Caches each HTTP caller's SDK clients between requests, so that an auto-refreshing page does not reconnect. */
import { Cluster } from '../client/cluster/cluster.ts'
import { ClientSecurity } from '../client/security/client-security.ts'
import { securityOf } from '../client/security/security-options.ts'
import type { Delegation, LocalSocket } from '../security/delegation.ts'
import { dial } from './dial.ts'
import { type Clients, clientsOn } from './route-context.ts'

const idleCountMax = 64
const idleMsMax = 60_000
/** This timeout is below the SDK's default, because a person is waiting, and proxies give up after a minute. */
const timeoutMs = 15_000
const responseTimeoutMs = 10_000
/** Topic metadata is cached only briefly, because HTTP callers have no way to refresh it after a topic changes. */
const topicAgeMsMax = 2000

interface Entry {
  readonly clients: Clients
  users: number
  expiry?: NodeJS.Timeout
}

export class ClientCache {
  readonly #entries = new Map<string, Entry>()
  /** The keys of the cached clients that no request is using, longest idle first. */
  readonly #idle = new Set<string>()
  /** The local socket for reaching brokers. Every request updates it, because broker threads can be replaced. */
  #dialAt: LocalSocket | undefined

  /** Returns the caller's clients, which stay open at least until `signal` is aborted. */
  lend (delegation: Delegation, signal: AbortSignal): Clients {
    this.#dialAt = delegation.dialAt
    const key = JSON.stringify(delegation.caller)
    const entry = this.#entries.get(key) ?? { clients: this.#open(delegation), users: 0 }
    this.#entries.set(key, entry)
    this.#idle.delete(key)
    clearTimeout(entry.expiry)
    entry.users++
    signal.addEventListener('abort', () => {
      if (--entry.users > 0) return
      entry.expiry = setTimeout(() => this.#close(key), idleMsMax).unref()
      if (this.#idle.add(key).size > idleCountMax) this.#close(this.#idle.values().next().value!)
    })
    return entry.clients
  }

  #open ({ caller, broker: { host, port } }: Delegation): Clients {
    const security = new ClientSecurity(
      securityOf({}),
      responseTimeoutMs,
      async to => await dial(this.#dialAt!, caller, to)
    )
    const options = { brokers: [{ host, port }], timeoutMs, responseTimeoutMs, clientId: 'ringmq-console' }
    return clientsOn(new Cluster({ ...options, topicAgeMsMax }, security))
  }

  #close (key: string): void {
    const { clients: { client, cluster }, expiry } = this.#entries.get(key)!
    clearTimeout(expiry)
    this.#entries.delete(key)
    this.#idle.delete(key)
    client.close({ timeout: timeoutMs }).catch(() => {}).finally(() => cluster.close())
  }
}
