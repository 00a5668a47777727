import { avoidedInterfaces } from '../../base/private-interfaces.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { ffiProblem } from '../../runtime/linux/ffi.ts'

/** Returns why the broker makes no system calls on its sockets, as moves, io_uring and `sendfile` do, or undefined. */
export function directIoProblem ({ io }: Pick<BrokerConfig, 'io'>): string | undefined {
  return io === 'portable' ? 'io is portable' : ffiProblem() ?? avoidedInterfaces.get('socket-handles')
}
