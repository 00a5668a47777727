/** Decides whether connections move between threads. */
import type { BrokerConfig } from '../base/config/config.ts'
import { canTransferSockets } from '../net/socket-transfer.ts'

/** Returns why connections stay on the thread that accepts them, or undefined if they can move. */
export function movesProblem ({ io }: Pick<BrokerConfig, 'io'>): string | undefined {
  if (io === 'portable') return 'io is portable'
  return canTransferSockets() ? undefined : 'this Node.js or system cannot pass sockets between threads'
}
