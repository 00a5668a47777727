/** The rules for the job APIs, and for the APIs that report on security. */
import type { ApiName } from '../../../protocol/apis.ts'
import { rightsOf } from './needs.ts'
import type { Rule, Rules } from './rule.ts'

function superUsersOnly<Name extends ApiName> (): Rule<Name> {
  return next => (exchange, request, context) => {
    if (!rightsOf(context).restricts(exchange.session.caller)) return next(exchange, request, context)
    exchange.pass()
    exchange.session.end('only super users may send this request')
    return true
  }
}

type JobApi = `job${'Put' | 'Reserve' | 'Finish' | 'Find' | 'Tubes'}` | 'whoAmI' | 'securityStatus' | 'explainAccess'

export const jobRules: Rules<JobApi> = {
  jobPut: superUsersOnly(),
  jobReserve: superUsersOnly(),
  jobFinish: superUsersOnly(),
  jobFind: superUsersOnly(),
  jobTubes: superUsersOnly(),
  whoAmI: next => next,
  securityStatus: superUsersOnly(),
  explainAccess: superUsersOnly()
}
