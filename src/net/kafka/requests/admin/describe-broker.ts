/** DescribeBroker: the version, threads, disk and settings of this broker. */
import { ErrorCode } from '../../../../domain/error-code.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { describeBroker } from '../../../../protocol/apis/describe-broker.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Exchange } from '../../session.ts'
import { withChosenReplicas } from './topic-defaults.ts'

export function handleDescribeBroker (
  exchange: Exchange,
  { withSettings }: RequestOf<typeof describeBroker>,
  context: RequestContext
): boolean {
  exchange.session.holdForLargeResponse()
  Promise.resolve<ResponseOf<typeof describeBroker>>(
    context.options.describeBroker?.() ?? { errorCode: ErrorCode.NONE }
  ).then(
    ({ settings = [], ...facts }) =>
      exchange.respond({
        ...facts,
        settings: withSettings ? settings.map(one => withChosenReplicas(one, context)) : []
      }),
    (error: Error) => exchange.respond({ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: error.message })
  )
  return true
}
