import { isMemoryShortage, isQuotaRefusal, majority } from '../../protocol/domain/refusal-texts.ts'
import { clusterResource, tubeResource } from '../../protocol/domain/acl.ts'
import { settlementPrefix } from '../../protocol/domain/dead-letters.ts'
import { ErrorCode, type ErrorName, errorName, isRetriable } from '../../protocol/domain/error-code.ts'
import { RingMQError, shown } from './error.ts'

/** The error codes that a client keeps getting while a majority of the brokers is down. */
const outages = new Set(['NOT_LEADER_OR_FOLLOWER', 'LEADER_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE'])
export const outageHint = `; the leader or ${majority} may be down`

/** An error that a broker returned. Its code is Kafka's name for the error, or the number if the name is unknown. */
export class BrokerError extends RingMQError {
  override name = 'BrokerError'
  /** Set for a denial whose request named the rights that it needs. @internal */
  declare readonly missingRight?: MissingRight

  /** @param detail  the broker's error message, if any */
  constructor (errorCode: number, detail: string | null = null, canRetry: boolean = isRetriable(errorCode)) {
    const code = errorName(errorCode)
    // Most responses of a coordinator have no text, so its refusals look like an outage.
    const orRefusal = code === 'COORDINATOR_NOT_AVAILABLE'
      ? ', or a full broker or a quota allows no new group or id (see "ringmq quota use")'
      : ''
    const hint = outages.has(code) ? outageHint + orRefusal : ''
    super(code, detail ?? code.toLowerCase().replaceAll('_', ' ') + hint, { canRetry })
  }
}

type Right = readonly [operation: string, name: string]

/** The permissions that a request needs, for error messages. A broker's denial names only the type of resource. */
export interface Needs {
  readonly topic?: Right
  readonly tube?: Right
  readonly group?: Right
  readonly transactionalId?: Right
  readonly cluster?: string
  /** The name with which the client logs in, if it has one. */
  readonly user?: string | undefined
}

/** A permission that the client lacks, described by the fields of the ACL that would grant it. */
export interface MissingRight {
  readonly operation: string
  readonly resourceType: string
  readonly resourceName: string
}

/** Returns the permission in `needs` that the error code denies, if any, and a label such as `topic "orders"`. */
function deniedRight (errorCode: number, needs: Needs): [right: MissingRight, resource: string] | undefined {
  const named = (resourceType: string, word: string, right: Right | undefined, prefix = '') =>
    right && [
      { operation: right[0], resourceType, resourceName: prefix + right[1] },
      `${word} ${shown(right[1])}`
    ] satisfies [MissingRight, string]
  const { topic, tube, group, transactionalId, cluster } = needs
  switch (errorCode) {
    case ErrorCode.TOPIC_AUTHORIZATION_FAILED:
      return named('Topic', 'topic', topic) ?? named('Topic', 'tube', tube, tubeResource(''))
    case ErrorCode.GROUP_AUTHORIZATION_FAILED:
      return named('Group', 'group', group)
    case ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
      return named('TransactionalId', 'transactional id', transactionalId)
    case ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
      if (cluster === undefined) return undefined
      return [{ operation: cluster, resourceType: 'Cluster', resourceName: clusterResource }, 'the cluster']
    default:
      return undefined
  }
}

/** Creates the error for a response. If the request was denied, the message names the missing permission. */
export function brokerError (errorCode: number, detail: string | null, needs: Needs): BrokerError {
  const [missingRight, resource] = deniedRight(errorCode, needs) ?? []
  if (missingRight === undefined) return new BrokerError(errorCode, detail)
  const user = needs.user === undefined ? '' : ` for its user ${shown(needs.user)}`
  const role = missingRight.resourceName.startsWith(settlementPrefix) ? ', which the role `redrive` grants' : ''
  const right = `${missingRight.operation} on ${resource}${user}${role}`
  const error = new BrokerError(errorCode, `access denied: the client needs ${right}; see \`ringmq acl grant --help\``)
  return Object.assign(error, { missingRight })
}

/** Whether a broker denied a request because of its ACLs. */
export const isDenial = (error: unknown): error is BrokerError =>
  error instanceof BrokerError && error.code.endsWith('_AUTHORIZATION_FAILED')

/** Whether a request found no active controller, as during an election. It may have taken effect nevertheless. */
export const lacksController = (error: unknown): boolean =>
  error instanceof BrokerError && error.code === 'NOT_CONTROLLER'

/**
 * Whether a full broker or a quota refused with a final code. That ends a client's own retries, but a later call may
 * succeed.
 */
export const isMemoryRefusal = (error: RingMQError): boolean =>
  (error.code === 'POLICY_VIOLATION' || error.code === 'INVALID_PARTITIONS') &&
  (isMemoryShortage(error.message) || isQuotaRefusal(error.message))

/** Sets `canRetry` for such a refusal. Call it only outside the client's retry loops. */
export const withLaterRetry = (error: unknown): unknown =>
  error instanceof BrokerError && isMemoryRefusal(error)
    ? new BrokerError(ErrorCode[error.code as ErrorName], error.message, true)
    : error

/** For `catch`, where a request's result is optional: returns undefined for a denial, and throws any other error. */
export function ignoreDenial (error: unknown): undefined {
  if (!isDenial(error)) throw error
}

/** Adds the role to grant to an access error, so that operators need not find its many permissions one by one. */
export function withRole (error: unknown, role: string): unknown {
  if (!isDenial(error)) return error
  const message = `${error.message}. The role ${role} has all rights that this consumer needs`
  return new BrokerError(ErrorCode[error.code as ErrorName], message)
}

/**
 * Creates an error about one topic. It adds the topic's name, unless the broker's message already names the topic or a
 * setting.
 *
 * @param operation  the permission on the topic that the request needs
 */
export function topicError (
  topic: string,
  errorCode: number,
  detail: string | null = null,
  operation?: string,
  user?: string
): BrokerError {
  if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED && operation !== undefined) {
    return brokerError(errorCode, detail, { topic: [operation, topic], user })
  }
  const { message } = new BrokerError(errorCode, detail)
  const isNamed = detail !== null &&
    (errorCode === ErrorCode.INVALID_CONFIG || detail.split(/[^\w.-]+/).includes(topic))
  const hint = errorCode === ErrorCode.INVALID_TOPIC_EXCEPTION && /[*^$]/.test(topic)
    ? "; only a consumer's topics take patterns, and each must be a RegExp such as /^orders-/, not a string"
    // A response about metadata has no text, so it cannot say why the topic was not created.
    : errorCode === ErrorCode.INVALID_PARTITIONS && detail === null
    ? '; a quota or a limit may allow no more partitions, see "ringmq quota use" and the broker\'s log'
    : ''
  return new BrokerError(errorCode, (isNamed ? detail : `${message} (topic ${shown(topic)})`) + hint)
}

/** Like {@link check}, for a response about one topic. See {@link topicError}. */
export function checkTopic (
  topic: string,
  errorCode: number,
  detail: string | null = null,
  operation?: string,
  user?: string
): void {
  if (errorCode !== ErrorCode.NONE) throw topicError(topic, errorCode, detail, operation, user)
}

/** If a topic's metadata lookup was denied, returns an error that names `operation` as the missing permission. */
export function lookupFailure (error: unknown, topic: string, operation: string, user: string | undefined): unknown {
  return isDenial(error) ? topicError(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED, null, operation, user) : error
}

/** @throws BrokerError  unless the error code is NONE */
export function check (errorCode: number, detail: string | null = null, needs?: Needs): void {
  if (errorCode !== ErrorCode.NONE) throw brokerError(errorCode, detail, needs ?? {})
}
