/** Maps an undeliverable request to an error code, always one on which clients refresh their metadata and retry. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Reply, Undeliverable } from '../../../runtime/actor.ts'

/** Whether a request has ended because its partition has moved to another thread, which is no error for a long poll. */
export const hasMoved = (reply: Reply): boolean =>
  reply.kind === 'undeliverable' && (reply as Undeliverable).reason === 'moved'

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
