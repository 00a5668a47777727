/** Reserves the ports of all listeners before the threads listen on them, and derives the advertised addresses. */
import type { AdvertisedListener } from '../../actors/controller/messages.ts'
import { formatAddress, parseAddress } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { defaultJobsListenerName, defaultListenerName } from '../../config/listener-names.ts'
import { advertisedHost, type ListenerConfig, listenersOf } from '../../config/listeners.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { lockSharing, holdPort, reservePort } from '../../net/listener.ts'
import { jobsPortTaken } from '../log-lines/jobs-port.ts'
import type { BindHost } from './bind-hosts.ts'

const portMax = 65_535

export interface ReservedListener {
  readonly config: ListenerConfig
  readonly port: number
  /** The port of each thread; empty if the threads have no addresses of their own. */
  readonly threadPorts: readonly number[]
  /** Whether the broker runs without this listener if another program takes its port. */
  readonly isOptional: boolean
  /** Whether only one thread listens. This avoids `SO_REUSEPORT`, which could let another broker bind the same port. */
  readonly isExclusive?: boolean
}

/** Collects the handles that keep the ports reserved, because seconds may pass before the threads listen. */
export class HeldPorts {
  readonly #handles: Disposable[] = []

  add (handle: Disposable | undefined): Disposable | undefined {
    if (handle !== undefined) this.#handles.push(handle)
    return handle
  }

  release (): void {
    for (const handle of this.#handles.splice(0)) handle[Symbol.dispose]()
  }
}

export interface ReserveOptions {
  readonly threads: number
  /** Whether the broker may start without `jobs_port`. */
  readonly mayMissJobs: boolean
  readonly heldPorts: HeldPorts
  readonly bindHost: BindHost
  readonly logger: Logger
}

/**
 * The setting or listener that has each port. Threads listen with `SO_REUSEPORT`, so the system would let two listeners
 * share a port, and a client could be served under the policy of the wrong one.
 */
type Owners = Map<number | undefined, string>

/** Returns the listeners, beginning with `default`. An optional listener whose port is taken is left out. */
export async function reserveListeners (config: BrokerConfig, options: ReserveOptions): Promise<ReservedListener[]> {
  const { threads, mayMissJobs, heldPorts, bindHost, logger } = options
  const listeners = listenersOf(config)
  const owners: Owners = new Map([[parseAddress(config.raftAddr)?.port, 'raft_addr']])
  for (const listener of listeners.toReversed()) owners.set(listener.bind.port, ownerName(listener))
  const reserved: ReservedListener[] = []
  for (const listener of listeners) {
    const { name, bind } = listener
    const isOptional = mayMissJobs && name === defaultJobsListenerName
    const reserve = async (wanted: number): Promise<number> => {
      const port = await reserveOne(bindHost(bind.host), wanted, owners).catch(error => {
        throw explained(error, listener, wanted)
      })
      owners.set(port, ownerName(listener))
      if (wanted === 0) heldPorts.add(holdPort(bind.host, port))
      return port
    }
    try {
      if (bind.port !== 0 && owners.get(bind.port) !== ownerName(listener)) {
        throw Object.assign(new Error(`${owners.get(bind.port)} has it`), { code: 'EADDRINUSE', port: bind.port })
      }
      // Two brokers on one machine often have the same default jobs port, and with `SO_REUSEPORT` both could bind it.
      // So a broker may use that option only if it gets a lock. Take the lock before checking the port, because its
      // previous holder is listening by then.
      const isExclusive = listener.protocol === 'jobs' && bind.port !== 0 && threads > 1 &&
        heldPorts.add(await lockSharing(bind.port)) === undefined
      const port = await reserve(bind.port)
      const threadPorts: number[] = []
      for (const wanted of wantedThreadPorts(listener, threads, owners)) threadPorts.push(await reserve(wanted))
      reserved.push({ config: listener, port, threadPorts, isOptional, isExclusive })
    } catch (error) {
      if (!isOptional || (error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
      logger.warn({ port: bind.port }, jobsPortTaken)
    }
  }
  return reserved
}

/** Returns the addresses to which the clients of a listener are told to connect. */
export function advertisedAddresses ({ config, port: bound, threadPorts }: ReservedListener): AdvertisedListener {
  const { name, bind, advertised, threadPort } = config
  const port = advertised.port !== 0 ? advertised.port : bound
  return {
    name,
    host: advertisedHost(config),
    port,
    // If the listener's port is mapped to another advertised port, the thread ports that follow it are assumed to be
    // mapped by the same offset. That does not apply to ports that the system chose, which are not consecutive.
    threadPorts: threadPort === 0 && bind.port !== 0 ? threadPorts.map(own => own + port - bound) : threadPorts
  }
}

const ownerName = ({ name }: ListenerConfig): string =>
  name === defaultListenerName ? 'bind_port' : name === defaultJobsListenerName ? 'jobs_port' : `listener ${name}`

async function reserveOne (host: string, wanted: number, owners: Owners): Promise<number> {
  for (;;) {
    const port = await reservePort(host, wanted)
    // The system may choose a port that the broker already plans to use, because nothing listens on it yet.
    if (wanted !== 0 || !owners.has(port)) return port
  }
}

/** Adds the listener's name to a bind error. Errors of the two default listeners are left for the CLI to explain. */
function explained (error: NodeJS.ErrnoException, { name, bind: { host } }: ListenerConfig, port: number): Error {
  if (name === defaultListenerName || name === defaultJobsListenerName) return error
  const reason = error.code === 'EADDRINUSE' ? 'another program listens there' : error.message
  return new Error(
    `listener ${name} cannot use ${formatAddress({ host, port })}: ${reason}; choose another address in listeners`,
    { cause: error }
  )
}

/** Returns the port that each thread needs, or 0 for any. */
function wantedThreadPorts (
  { bind, advertised, threadPort }: ListenerConfig,
  threads: number,
  owners: Owners
): number[] {
  if (threadPort === undefined || threads === 1) return []
  const first = threadPort === 0 && bind.port !== 0 ? bind.port + 1 : threadPort
  const wanted = Array.from({ length: threads }, (_, thread) => first === 0 ? 0 : first + thread)
  const unusable = wanted.find(port => port > portMax || (port !== 0 && owners.has(port)))
  if (unusable !== undefined) {
    const problem = unusable > portMax ? `the last port is ${portMax}` : `${owners.get(unusable)} has it`
    throw new Error(
      `the threads need the ports ${first} to ${wanted.at(-1)}, but not ${unusable}, as ${problem}; ` +
        'choose others with thread_port'
    )
  }
  if (threadPort === 0 && advertised.port + threads > portMax) {
    throw new Error(
      `clients would find the threads after port ${advertised.port}, and the last port is ${portMax}; ` +
        'choose another advertised_port, or thread_port'
    )
  }
  return wanted
}
