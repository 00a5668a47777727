/** Asks the brokers about the caller's rights, for cases where "not allowed" would look like "does not exist". */
import { clusterResource, isTubeResource, Operation, ResourceType, tubeResource } from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { brokerError } from '../../../client/errors/broker-error.ts'
import { explainAccess } from '../../../protocol/apis/explain-access.ts'
import { ownAcls } from '../../../protocol/apis/own-acls.ts'
import { whoAmI } from '../../../protocol/apis/who-am-i.ts'
import { Authorizer } from '../../../security/authorizer.ts'
import type { RouteContext } from '../../route-context.ts'

const kinds = {
  topic: [ResourceType.Topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
  tube: [ResourceType.Topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
  group: [ResourceType.Group, ErrorCode.GROUP_AUTHORIZATION_FAILED],
  transactionalId: [ResourceType.TransactionalId, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED]
} as const

/** Throws a BrokerError if the caller lacks a right. Brokers enforce rights anyway; this just makes errors clearer. */
export async function explainDenial (
  context: RouteContext,
  operation: keyof typeof Operation,
  kind: keyof typeof kinds,
  name: string
): Promise<void> {
  const [resourceType, errorCode] = kinds[kind]
  const { isEnforced, isAllowed } = await context.request(explainAccess, 0, {
    principal: null,
    host: null,
    resourceType,
    resourceName: kind === 'tube' ? tubeResource(name) : name,
    operation: Operation[operation],
    isAttempt: true
  })
  if (isEnforced && !isAllowed) throw brokerError(errorCode, null, { [kind]: [operation, name] })
}

/** What the caller may do. A view asks first, because each refresh would put its denials into the audit log. */
export interface OwnRights {
  onTopic(operation: keyof typeof Operation, name: string): boolean
  onCluster(operation: keyof typeof Operation): boolean
  /** Whether there can be tubes that the caller may describe, but not read. */
  readonly hasUnreadableTubes: boolean
}

const allRights: OwnRights = { onTopic: () => true, onCluster: () => true, hasUnreadableTubes: false }
const ofRequests = new WeakMap<RouteContext, Promise<OwnRights>>()

/** Reads the caller's ACLs once for each HTTP request. Brokers do not audit that. */
export async function ownRights (context: RouteContext): Promise<OwnRights> {
  if (!ofRequests.has(context)) ofRequests.set(context, readRights(context))
  return await ofRequests.get(context)!
}

async function readRights ({ request, caller }: RouteContext): Promise<OwnRights> {
  const [{ mode, isSuperUser }, { acls, omitted }] = await Promise.all([
    request(whoAmI, 0, {}),
    request(ownAcls, 0, {})
  ])
  // A part of the ACLs proves nothing, so the brokers decide.
  if (mode !== 'on' || isSuperUser || omitted > 0) return allRights
  const authorizer = new Authorizer(acls, true)
  const onTopic: OwnRights['onTopic'] = (operation, name) =>
    authorizer.allows(caller, Operation[operation], ResourceType.Topic, name)
  return {
    onTopic,
    onCluster: operation => authorizer.allows(caller, Operation[operation], ResourceType.Cluster, clusterResource),
    hasUnreadableTubes: acls.some(({ resourceType, resourceName: name }) =>
      isTubeResource(resourceType, name) && onTopic('Describe', name) && !onTopic('Read', name)
    )
  }
}
