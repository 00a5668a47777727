/** Fails a whole request, for the APIs whose responses have an error at the top level. */
import type { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Exchange } from '../session.ts'

/** Responds with the error, and returns what a handler returns for a request that it has taken. */
export function reject (exchange: Exchange, errorCode: ErrorCode, errorMessage?: string): true {
  exchange.respond({ errorCode, errorMessage })
  return true
}
