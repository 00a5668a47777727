/** DescribeBroker: the version, threads, disk and settings of this broker. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { describeBroker } from '../../../../protocol/apis/describe-broker.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { withChosenReplicas } from './topic-defaults.ts'
import { allBrokers } from '../../../../config/replication-rates.ts'

export const handleDescribeBroker: Handler<'describeBroker'> = (exchange, { withSettings }, context) => {
  exchange.session.holdForLargeResponse()
  Promise.resolve<ResponseOf<typeof describeBroker>>(
    context.options.describeBroker?.() ?? { errorCode: ErrorCode.NONE }
  ).then(
    ({ settings = [], ...facts }) =>
      exchange.respond({
        ...facts,
        settings: withSettings ? settings.map(one => withClusterDefault(withChosenReplicas(one, context), context)) : []
      }),
    (error: Error) => exchange.respond({ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: error.message })
  )
  return true
}

/** Shows the cluster's default in place of the setting that it outranks. */
function withClusterDefault<Setting extends { readonly name: string }> (
  setting: Setting,
  { options, metadata }: RequestContext
): Setting {
  const name = options.shownSettings?.get(setting.name)?.brokerWide
  const value = name && metadata.cluster.brokerConfigs?.[allBrokers]?.[name]
  return value === undefined ? setting : { ...setting, value, source: 'cluster' }
}
