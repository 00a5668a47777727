import type { BrokerConfig } from '../../config/config.ts'
import { ffiProblem } from '../../linux/ffi.ts'

/** Returns why connections stay on the thread that accepts them, or undefined if they can move. */
export function movesProblem ({ io }: Pick<BrokerConfig, 'io'>): string | undefined {
  return io === 'portable' ? 'io is portable' : ffiProblem()
}
