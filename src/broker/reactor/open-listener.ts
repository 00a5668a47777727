/** Opens a listener's port, and handles the case that another program took the port after the broker reserved it. */
import type { ListenerConfig } from '../../config/listeners.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { formatAddress } from '../../base/address.ts'
import type { ProxiedConnections } from '../../net/proxied-connections.ts'
import { RateLimitedLogger } from '../../net/rate-limited-logger.ts'
import { Unstartable } from '../../runtime/actors/cell.ts'
import type { ReactorSpec } from '../actor-specs.ts'
import { jobsPortTaken } from '../log-lines/jobs-port.ts'
import type { ReactorIo } from './reactor-io.ts'

export interface ListenerDependencies {
  readonly config: ListenerConfig
  readonly io: Pick<ReactorIo, 'listen' | 'clock'>
  readonly logger: Logger
  readonly accept: (handle: unknown, remote: string) => void
  /** Whether the broker is starting, so that no client relies on the port yet. */
  readonly isStart: boolean
}

/**
 * @returns undefined if the port is taken and the listener is optional
 * @throws Unstartable  if a thread's own port is taken at the start
 */
export async function openListener (
  { host, port, reusePort, optional, isFirst, ofThread, isExtra }: Extract<ReactorSpec, { type: 'listener' }>,
  dependencies: ListenerDependencies
): Promise<{ close(): void } | undefined> {
  const { config, io, logger, accept, isStart } = dependencies
  const proxied = config.proxies.length === 0 ? undefined : await behindProxies(dependencies)
  try {
    const listener = await io.listen({
      host,
      port,
      reusePort,
      accept: proxied === undefined ? accept : (handle, remote) => proxied.accept(handle, remote),
      onError: error => logger.warn({ reason: error.message }, "cannot accept a client's connection")
    })
    return {
      close: () => {
        listener.close()
        proxied?.close()
      }
    }
  } catch (error) {
    if (isExtra === true) {
      logger.warn({ port, reason: (error as Error).message }, 'a further thread cannot listen; the first ones still do')
      return undefined
    }
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    if (optional === true) {
      if (isFirst === true) logger.warn({ port }, jobsPortTaken)
      return undefined
    }
    if (ofThread === true && isStart) {
      throw new Unstartable(
        `another program listens on ${
          formatAddress({ host, port })
        }, which a thread of this broker needs; choose other ports with thread_port`
      )
    }
    throw error
  }
}

async function behindProxies ({ config, io, logger, accept }: ListenerDependencies): Promise<ProxiedConnections> {
  const { ProxiedConnections } = await import('../../net/proxied-connections.ts')
  const warnings = new RateLimitedLogger(logger)
  return new ProxiedConnections({
    proxies: config.proxies,
    accept,
    onRejected: (remote, reason) =>
      warnings.warn(
        reason,
        io.clock.monotonicMs(),
        { remote, listener: config.name },
        `connection from an address in proxies closed: ${reason}`
      )
  })
}
