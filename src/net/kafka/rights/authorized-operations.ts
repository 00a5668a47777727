/** Narrows a response's authorized-operations bit mask from all operations to those that the ACLs allow. */
import { Operation } from '../../../protocol/domain/acl.ts'
import type { RequestContext } from '../request-context.ts'
import { operationsNotRequested } from '../requests/authorized-operations.ts'
import type { Exchange } from '../session.ts'
import { cluster, type Resource, rightsOf } from './needs.ts'

export function allowedOperations<Subject> (
  offered: number | undefined,
  { type, nameOf }: Resource<Subject>,
  subject: Subject,
  { session }: Exchange,
  context: RequestContext
): number {
  if (offered === undefined || offered === operationsNotRequested) return operationsNotRequested
  return offered & rightsOf(context).operations(session.caller, type, nameOf(subject, context) ?? '')
}

/** Narrows `clusterAuthorizedOperations` to what the ACLs allow, or to none without Describe on the cluster. */
export function withClusterOperations<Response extends { readonly clusterAuthorizedOperations?: number | undefined }> (
  response: Response,
  exchange: Exchange,
  context: RequestContext
): Response {
  const allowed = allowedOperations(response.clusterAuthorizedOperations, cluster, undefined, exchange, context)
  const isShown = allowed === operationsNotRequested || (allowed & 1 << Operation.Describe) !== 0
  return { ...response, clusterAuthorizedOperations: isShown ? allowed : 0 }
}
