/** Opens the port of a listener, or says what to do if another program has it by now: it was free when this broker looked. */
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
  /** The broker starts: before, nobody has relied on the port. */
  readonly isStart: boolean
}

/** @returns undefined: the broker goes on without it. @throws Unstartable  it does not */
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
