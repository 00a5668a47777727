/** Opens a listener's port, and handles the case that another program took the port after the broker reserved it. */
import type { Logger } from '../base/logging/logger.ts'
import { formatAddress } from '../base/address.ts'
import { Unstartable } from '../runtime/cell.ts'
import type { ReactorSpec } from './actor-specs.ts'
import { jobsPortTaken } from './log-lines/start.ts'
import type { ReactorPorts } from './reactor-ports.ts'

export interface ListenerParts {
  readonly ports: Pick<ReactorPorts, 'listen'>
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
  { host, port, reusePort, optional, ofThread }: Extract<ReactorSpec, { type: 'listener' }>,
  { ports, logger, accept, isStart }: ListenerParts
): Promise<{ close(): void } | undefined> {
  try {
    return await ports.listen({
      host,
      port,
      reusePort,
      accept,
      onError: error => logger.warn({ reason: error.message }, "cannot accept a client's connection")
    })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    if (optional === true) {
      logger.warn({ port }, jobsPortTaken)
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
