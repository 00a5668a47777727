/** Maps an undeliverable request to an error code, always one on which clients refresh their metadata and retry. */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Undeliverable } from '../../../runtime/actor.ts'

export function undeliverableCode ({ reason }: Undeliverable): ErrorCode {
  switch (reason) {
    case 'expired':
      return ErrorCode.REQUEST_TIMED_OUT
    case 'mailbox-full':
      return ErrorCode.NOT_ENOUGH_REPLICAS
    case 'dead':
    case 'moved':
    case 'restarting':
      return ErrorCode.NOT_LEADER_OR_FOLLOWER
  }
}
