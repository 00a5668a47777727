/**
 * Building blocks for checking a client's rights on a whole request, or on one item in it, such as a topic.
 *
 * ```
 *  unless(holds(Create, cluster), needs(Create, topic))
 * ```
 * Such a check is called a need. Needs are built once, when the rules load. A successful check allocates nothing.
 */
import { clusterResource, nameIn, Operation, ResourceType } from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { denialText } from '../../../protocol/domain/refusal-texts.ts'
import { zeroUuid } from '../../../protocol/schema.ts'
import type { Rights } from '../../gateway/rights.ts'
import type { RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'

/** The error fields that a denial sets in a response, or in one of its entries. */
export interface Denial {
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** Checks the rights for a request or one item in it, such as a topic. Returns the error, or undefined if allowed. */
export type Need<Subject> = (exchange: Exchange, subject: Subject, context: RequestContext) => Denial | undefined
export type Condition<Subject> = (exchange: Exchange, subject: Subject, context: RequestContext) => boolean

/** A type of resource, and how a request names one. */
export interface Resource<Subject> {
  readonly type: ResourceType
  readonly errorCode: ErrorCode
  /** Returns the resource's name, or undefined if the request gives a topic id that this thread does not know. */
  readonly nameOf: (subject: Subject, context: RequestContext) => string | undefined
}

export interface NamedTopic {
  readonly name?: string | null | undefined
  readonly topicId?: string | undefined
}

export const cluster: Resource<unknown> = {
  type: ResourceType.Cluster,
  errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  nameOf: () => clusterResource
}

/** A topic's name wins over its id, like in `MetadataCache.find`, so the check and the handler use the same topic. */
export const topic: Resource<NamedTopic> = {
  type: ResourceType.Topic,
  errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  nameOf: ({ name, topicId = zeroUuid }, { metadata }) =>
    name || (topicId === zeroUuid ? '' : metadata.byId(topicId)?.name)
}

export const group: Resource<{ readonly groupId: string }> = {
  type: ResourceType.Group,
  errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  nameOf: ({ groupId }) => groupId
}

export const transaction: Resource<{ readonly transactionalId: string | null }> = {
  type: ResourceType.TransactionalId,
  errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  nameOf: ({ transactionalId }) => transactionalId ?? ''
}

/** Returns the same type of resource for requests that have its name in another field. */
export function named<Subject> (resource: Resource<never>, nameOf: (subject: Subject) => string): Resource<Subject> {
  return { ...resource, nameOf }
}

/** Returns the gateway's ACL checker. It is always defined here, because rules run only if security is not off. */
export const rightsOf = ({ gateway }: RequestContext): Rights => gateway.rights!

/**
 * An unknown topic id is denied, because the topic could appear while the handler runs and so escape the ACL check. The
 * error is retriable, because this broker's metadata may just be stale. An authorization error would end the client's
 * application.
 *
 * Super users are exempt, or deleting a new topic through a lagging broker would fail.
 */
const unknownId: Denial = { errorCode: ErrorCode.UNKNOWN_TOPIC_ID, errorMessage: 'no topic has this id' }

/** Builds a denial. The message omits the resource's name, which a client that sent only a topic id must not learn. */
export function denialOf (operation: Operation, { type, errorCode }: Resource<never>): Denial {
  return { errorCode, errorMessage: denialText(nameIn(Operation, operation), `this ${nameIn(ResourceType, type)}`) }
}

/** Builds a check that requires a right. With `allowsStrictly`, it is enforced even in security mode `migrate`. */
export function needs<Subject> (
  operation: Operation,
  resource: Resource<Subject>,
  check: 'allows' | 'allowsStrictly' = 'allows'
): Need<Subject> {
  const denial = denialOf(operation, resource)
  const { type, nameOf } = resource
  return ({ session: { caller }, api }, subject, context) => {
    const rights = rightsOf(context)
    const name = nameOf(subject, context)
    if (name === undefined) return rights.restricts(caller) ? unknownId : undefined
    return rights[check](caller, api.name, operation, type, name) ? undefined : denial
  }
}

/** Tests for an optional right, such as one that waives another check. Lacking it is not audited as a denial. */
export function holds<Subject> (operation: Operation, { type, nameOf }: Resource<Subject>): Condition<Subject> {
  return ({ session }, subject, context) => {
    const name = nameOf(subject, context)
    return name !== undefined && rightsOf(context).holds(session.caller, operation, type, name)
  }
}

/** Builds a test of whether the client may see part of a response, such as a listed topic. Nothing is audited. */
export function shows<Subject> (operation: Operation, { type, nameOf }: Resource<Subject>): Condition<Subject> {
  return ({ session: { caller } }, subject, context) => {
    const rights = rightsOf(context)
    const name = nameOf(subject, context)
    return name === undefined ? !rights.restricts(caller) : rights.shows(caller, operation, type, name)
  }
}

export function unless<Subject> (isExempt: Condition<Subject>, need: Need<Subject>): Need<Subject> {
  return (exchange, subject, context) =>
    isExempt(exchange, subject, context) ? undefined : need(exchange, subject, context)
}

/** Requires both checks to pass. If both would fail, the client gets the error of the first. */
export function both<First, Second> (first: Need<First>, second: Need<Second>): Need<First & Second> {
  return (exchange, subject, context) => first(exchange, subject, context) ?? second(exchange, subject, context)
}

/** Builds a check for cases where the required right depends on the request's contents. */
export function depending<Subject> (needOf: (subject: Subject) => Need<Subject>): Need<Subject> {
  return (exchange, subject, context) => needOf(subject)(exchange, subject, context)
}
