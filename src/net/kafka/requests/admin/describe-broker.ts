/** DescribeBroker: the version, threads, disk and settings of this broker. */
import { ErrorCode } from '../../../../domain/error-code.ts'
import type { RequestOf } from '../../../../protocol/api.ts'
import type { describeBroker } from '../../../../protocol/apis/describe-broker.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Exchange } from '../../session.ts'

export function handleDescribeBroker (
  exchange: Exchange,
  { withSettings }: RequestOf<typeof describeBroker>,
  { options }: RequestContext
): boolean {
  exchange.session.holdForLargeResponse()
  Promise.resolve(options.describeBroker?.() ?? { errorCode: ErrorCode.NONE }).then(
    facts => exchange.respond(withSettings ? facts : { ...facts, settings: [] }),
    (error: Error) => exchange.respond({ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: error.message })
  )
  return true
}
