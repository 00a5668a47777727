/** The connection policy that all client protocols share: which connections to reject, and which closes to log. */
import { formatBytes } from '../base/text/units.ts'
import type { MemoryBudget } from '../runtime/memory-budget.ts'
import { connectionBytes, descriptorIn } from './client-socket.ts'
import type { RateLimitedLogger } from './rate-limited-logger.ts'
import type { Connection } from './connection.ts'

export interface ConnectionCapacity {
  readonly connectionsMax: number
  /** Returns why a connection with this file descriptor must be rejected, or undefined if it is accepted. */
  readonly descriptorShortage?: (descriptor: number) => string | undefined
}

export const idleReason = 'idle'
export const stopReason = 'the broker is stopping'
/** Ordinary close reasons, which are not logged. */
const quietReasons = new Set(['', 'ECONNRESET', 'EPIPE', idleReason, stopReason])

/** Returns why a new socket must be rejected while `count` others are served, or undefined if it is accepted. */
export function rejectionOf (
  handle: unknown,
  count: number,
  { connectionsMax, descriptorShortage }: ConnectionCapacity,
  scope = 'on this broker'
): string | undefined {
  if (count >= connectionsMax) return `max_connections is reached: ${connectionsMax} ${scope}`
  const fd = descriptorIn(handle)
  return fd === undefined ? undefined : descriptorShortage?.(fd)
}

/** A full broker still accepts this many connections, because only clients can drain it. */
export const connectionsMin = 128

/** Returns why the memory allows no further client beside `count` others of all protocols, or undefined if it does. */
export function memoryShortageOf (count: number, memory: MemoryBudget): string | undefined {
  // What the connections hold is measured. This margin is for the small responses that all may get at once.
  const freeBytes = memory.isOverloaded ? memory.usableBytes : memory.leftBytes
  if (count < connectionsMin || count * connectionBytes(false) < freeBytes) return undefined
  return `the broker is short of memory for more than ${count} connections; close idle clients, or raise its memory ` +
    `limit of ${formatBytes(memory.limitBytes)}`
}

/** Logs why the broker closed a connection. Reasons that differ only in their numbers share one log rate limit. */
export function logClosed (
  warnings: RateLimitedLogger,
  { closeReason, remote, id }: Connection,
  now: number,
  text: string
): void {
  if (closeReason === undefined || quietReasons.has(closeReason)) return
  warnings.warn(closeReason.replaceAll(/-?\d+/g, ''), now, { remote, connection: id }, `${text}: ${closeReason}`)
}
