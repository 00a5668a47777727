/** Two network actors that stand in for two threads, with real sockets and real ports between them. */
import type { Test } from 'tap'
import { systemClock } from '../../../../src/base/clock.ts'
import type { ListenerConfig } from '../../../../src/config/listeners.ts'
import { type Metric, metrics } from '../../../../src/runtime/metrics/metrics.ts'
import { loginOpener } from '../../../../src/broker/security/open-logins.ts'
import type { ReactorSecurity } from '../../../../src/broker/security/reactor-security.ts'
import { brokerConfig } from '../../../../src/config/config.ts'
import { copySocket, nameSocket, type SocketName } from '../../../../src/runtime/linux/socket-copy.ts'
import { Quotas } from '../../../../src/net/gateway/quotas.ts'
import { Rights } from '../../../../src/net/gateway/rights.ts'
import { SecurityCache } from '../../../../src/net/gateway/security-cache.ts'
import type { MovePort } from '../../../../src/net/kafka/moves/connection-moves.ts'
import { ThreadLoad } from '../../../../src/runtime/threads/thread-load.ts'
import { guard } from '../../../../src/net/kafka/rights/rules.ts'
import type { Session } from '../../../../src/net/kafka/session.ts'
import { ConnectionCounts, createConnectionCounts } from '../../../../src/runtime/threads/connection-counts.ts'
import { createSharedPermits } from '../../../../src/runtime/threads/shared-permits.ts'
import { noAudit } from '../../../../src/security/audit.ts'
import type { SecurityRecord } from '../../../../src/security/records.ts'
import { SecurityFiles } from '../../../../src/security/security-files.ts'
import { plainListener } from '../../../support/listeners.ts'
import { until } from '../../../support/until.ts'
import { appended, fetched, NetworkKit, type React } from '../../network-kit.ts'

export interface TwoThreadsOptions {
  readonly connectionsMax?: number
  readonly isSecured?: boolean
}

/** Clients connect to `source`, and all actors seem to run on `target`. */
export class TwoThreads {
  source!: NetworkKit
  target!: NetworkKit
  /** The thread and the last byte of each batch that a partition got. */
  readonly appends: Array<[thread: number, byte: number]> = []
  /** While this is set, partitions do not reply, and it collects the functions that make them. */
  held: Array<() => void> | undefined
  /** Called when a socket has left its thread and not yet arrived. */
  inTransit = (): void => {}
  /** Returns the target's descriptor of a socket. */
  copySocket = copySocket
  /** The number of ports that were opened, and closed at their source. */
  attempts = 0
  endedAttempts = 0

  static async open (t: Test, { connectionsMax = 100, isSecured = false }: TwoThreadsOptions = {}) {
    const pair = new TwoThreads()
    const listener: ListenerConfig = isSecured
      ? { ...plainListener, login: 'required', mechanisms: ['SCRAM-SHA-256'] }
      : plainListener
    const open = async (thread: number): Promise<NetworkKit> => {
      const moves = {
        thread,
        listeners: [listener],
        startedThreads: () => 2,
        threadOf: () => 1,
        utilizationOf: () => 0,
        isOverloaded: () => false,
        load: new ThreadLoad(() => 0),
        nameSocket,
        copySocket: (name: SocketName) => pair.copySocket(name),
        openPort: (to: number) => pair.#openPort(to)
      }
      const security = isSecured ? { security: securityOf(listener) } : {}
      const elsewhere = (metric: Metric): number => (thread === 0 ? pair.target : pair.source).metrics.at(metric)
      const network = { moves, connectionsMax, elsewhere }
      const kit = await NetworkKit.open(t, { react: pair.#reactOn(thread), listener, network, ...security })
      await until(() => kit.kafka.gateway.isReady)
      return kit
    }
    pair.source = await open(0)
    pair.target = await open(1)
    return pair
  }

  /** The number of connections that have arrived at the target. */
  get moves (): number {
    return this.target.metrics.at(metrics.connectionMoves)
  }

  /** Begins to move the newest connection of the source, and returns its session there. */
  move (): Session {
    const { connections } = this.source.kafka
    const session = [...connections.sessions].at(-1)!
    connections.moves!.consider(session, 1)
    return session
  }

  release (): void {
    const held = this.held!
    this.held = undefined
    for (const reply of held) reply()
  }

  /** Applies a change of users, ACLs or quotas on both threads. */
  apply (record: object): void {
    for (const { kafka: { gateway: { security } } } of [this.source, this.target]) {
      const records = [{ author: 'User:admin', ...record } as SecurityRecord]
      security!.change({ version: security!.tables.version + 1, records, offset: 0 })
    }
  }

  #reactOn (thread: number): React {
    return (message, out) => {
      const to = { kind: message.kind, replyTo: message.replyTo, correlation: message.correlation }
      if (message.kind === 'fetch' && message.beyond === -1) fetched(to, out)
      if (message.kind !== 'append') return
      this.appends.push([thread, message.records.at(-1)])
      if (this.held === undefined) appended(to, out)
      else this.held.push(() => appended(to, out))
    }
  }

  #openPort (to: number): MovePort {
    const { port1, port2 } = new MessageChannel() as unknown as Record<'port1' | 'port2', MovePort>
    const post = port1.postMessage.bind(port1)
    port1.postMessage = (message: object) => {
      post(message)
      if ('session' in message) this.inTransit()
    }
    this.attempts++
    port1.once('close', () => this.endedAttempts++)
    ;[this.source, this.target][to]!.kafka.connections.moves!.reserve(port2)
    return port1
  }
}

function securityOf (listener: ListenerConfig): Pick<ReactorSecurity, 'openRights' | 'secure'> {
  const config = { ...brokerConfig(), securityMode: 'on', securityReauthMs: 3_600_000 }
  const init = { config, listenerConfigs: [listener], loginPermits: createSharedPermits(1) }
  const io = {
    clock: systemClock,
    sleep: async () => {},
    securityFiles: new SecurityFiles({ clusterSecrets: [new Uint8Array(32)] })
  }
  const openLogins = loginOpener({ init, thread: 0 } as never, io)
  return {
    openRights: () => {
      const security = Object.assign(new SecurityCache({ sync: () => {}, later: () => {} }), {
        isLoaded: true,
        isCurrent: true
      })
      return { security, rights: new Rights({ isEnforced: true, superUsers: [] }, security, noAudit) }
    },
    secure: (gateway, counters, requestMemoryBytes) => {
      gateway.quotas = new Quotas({
        gateway,
        security: gateway.security!,
        gateways: [],
        connections: new ConnectionCounts(createConnectionCounts(1), 0),
        clock: systemClock,
        metrics: counters
      })
      return { guard, logins: openLogins(gateway, counters, requestMemoryBytes) }
    }
  }
}
