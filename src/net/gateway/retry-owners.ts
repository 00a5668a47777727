/**
 * With a retry source, a topic declares that it holds a consumer group's failed messages. Operators resend
 * those to the group with their own rights, so a false source could inject messages. The user who sets a source (its
 * owner) therefore needs the rights of a group member: Read on the original topic and on the group.
 *
 * A source is stored but ignored while its owner lacks those rights. It stays valid on the group's own retry and
 * dead-letter topics, however, because the group's consumers write there. A source without an owner is always valid.
 */
import { retryOwnerKey } from '../../config/topic-config.ts'
import { Operation, ResourceType } from '../../protocol/domain/acl.ts'
import { retrySourceKey, isDerivedName, parseRetrySource } from '../../protocol/domain/dead-letters.ts'
import type { Owner } from '../../protocol/domain/owner.ts'
import { isDeleted, type Secured } from './owner-rights.ts'

export interface RetryOwner extends Owner {
  /** Whether the source outlives its owner, who had the rights to set this topic up as one of the group's own. */
  readonly isLasting: boolean
}

interface Topic {
  readonly name: string
  readonly config: Readonly<Record<string, string>>
}

/**
 * Returns a topic's settings. The one that marks it as holding a consumer group's failed messages is left out if the
 * user who set it has lost the necessary rights, so that even old clients ignore it.
 */
export function settingsInForce (topic: Topic, gateway: Secured): Topic['config'] {
  if (lapseOf(topic, gateway) === undefined) return topic.config
  const { [retrySourceKey]: _lapsed, ...others } = topic.config
  return others
}

/** Returns a warning if a topic is marked as holding a group's failed messages, but no valid user owns that mark. */
export function retryOwnerWarning (topic: Topic, gateway: Secured): string | undefined {
  const { name, config: { [retrySourceKey]: value = '' } } = topic
  const source = parseRetrySource(value)
  if (source === undefined) return undefined
  const subject = `the claim of topic ${name} on the failed messages of ${value.slice(0, 500)}`
  if (ownerIn(topic) === undefined) {
    const doubt = isDerivedName(name, source) ? '' : ", and the topic's name does not belong to that group"
    return `${subject} has no owner${doubt}; set ${retrySourceKey} again to own it, or remove that setting`
  }
  const lapse = lapseOf(topic, gateway)
  return lapse && `${subject} does not count, because ${lapse}`
}

function lapseOf (topic: Topic, gateway: Secured): string | undefined {
  const { rights } = gateway
  const source = rights && parseRetrySource(topic.config[retrySourceKey] ?? '')
  const owner = source && ownerIn(topic)
  if (source === undefined || owner === undefined) return undefined
  const mayRead = rights!.shows(owner, Operation.Read, ResourceType.Topic, source.topic) &&
    rights!.shows(owner, Operation.Read, ResourceType.Group, source.group)
  const problem = isDeleted(owner, gateway) ? 'was deleted' : mayRead ? undefined : 'lacks Read on that topic or group'
  return problem === undefined || (owner.isLasting && isDerivedName(topic.name, source))
    ? undefined
    : `its owner ${owner.principal} ${problem}`
}

/** Returns the user who set the topic's retry source. Parses defensively: with security off, any text can be stored. */
function ownerIn ({ config }: Topic): RetryOwner | undefined {
  try {
    const owner = JSON.parse(config[retryOwnerKey] ?? '{}')
    return typeof owner.principal === 'string' && typeof owner.host === 'string' ? owner : undefined
  } catch {
    return undefined
  }
}
