/** Asks the brokers about the caller's rights, for cases where "not allowed" would look like "does not exist". */
import { Operation, ResourceType, tubeResource } from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { brokerError } from '../../../client/errors/broker-error.ts'
import { explainAccess } from '../../../protocol/apis/explain-access.ts'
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
  if (!await isGranted(context, operation, kind, name, true)) {
    throw brokerError(kinds[kind][1], null, { [kind]: [operation, name] })
  }
}

/** The broker does not audit this question. */
export const mayRead = async (context: RouteContext, topic: string): Promise<boolean> =>
  await isGranted(context, 'Read', 'topic', topic, false)

async function isGranted (
  context: RouteContext,
  operation: keyof typeof Operation,
  kind: keyof typeof kinds,
  name: string,
  isAttempt: boolean
): Promise<boolean> {
  const [resourceType] = kinds[kind]
  const { isEnforced, isAllowed } = await context.request(explainAccess, 0, {
    principal: null,
    host: null,
    resourceType,
    resourceName: kind === 'tube' ? tubeResource(name) : name,
    operation: Operation[operation],
    isAttempt
  })
  return isAllowed || !isEnforced
}
