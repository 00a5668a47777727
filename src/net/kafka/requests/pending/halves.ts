/** HalfState: lists the half messages, which a producer has prepared but has not yet committed or rolled back. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { halfState } from '../../../../protocol/apis/half-state.ts'
import type { Handler } from '../../request-context.ts'
import { askPartitions } from '../ask-partitions.ts'
import { pageMessagesMax, type Writable } from './delayed.ts'

type StateResult = ResponseOf<typeof halfState>['topics'][number]['partitions'][number]

export const handleHalfState: Handler<'halfState'> = (exchange, { topics, inDoubtOnly, limit }, context) => {
  askPartitions(exchange, context, {
    topics,
    request: ({ afterOffset }) => ({
      kind: 'half-list',
      afterOffset,
      inDoubtOnly,
      limit: Math.min(Math.max(limit, 0), pageMessagesMax)
    }),
    emptyResult: ({ index }): Writable<StateResult> => ({ index, errorCode: ErrorCode.NONE }),
    onReply: ({ errorCode, prepared, inDoubt, messages }, result, done) => {
      Object.assign(result, { errorCode, prepared, inDoubt, messages })
      done()
    }
  })
  return true
}
