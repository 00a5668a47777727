/** Asks a broker whether it would deny the client an operation, without trying it. */
import { explainAccess } from '../../protocol/apis/explain-access.ts'
import type { RequestToWrite } from '../../protocol/api.ts'
import type { Cluster } from './cluster.ts'
import { requestExtension } from './extension-apis.ts'

/** Returns false if the broker cannot tell, because it enforces the right anyway. */
export async function isDenied (
  cluster: Cluster,
  question: Omit<RequestToWrite<typeof explainAccess>, 'principal' | 'host'>
): Promise<boolean> {
  const request = { principal: null, host: null, ...question }
  const answer = await cluster.any().then(broker => requestExtension(broker, explainAccess, request, 'ACLs'))
    .catch(() => undefined)
  return answer?.isEnforced === true && !answer.isAllowed
}
