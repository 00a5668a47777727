/**
 * A claim is a setting by which a topic declares that it holds a consumer group's failed messages. Operators resend
 * those to the group with their own rights, so a false claim could inject messages. The user who sets a claim (its
 * owner) therefore needs the rights of a group member: Read on the original topic and on the group.
 *
 * A claim is stored but ignored while its owner lacks those rights. It stays valid on the group's own retry and
 * dead-letter topics, however, because the group's consumers write there. A claim without an owner is always valid.
 */
import { claimOwnerKey } from '../../config/topic-config.ts'
import { Operation, ResourceType } from '../../protocol/domain/acl.ts'
import { claimSetting, isDerivedName, parseClaim } from '../../protocol/domain/dead-letters.ts'
import type { Owner } from '../../protocol/domain/owner.ts'
import { isDeleted, type Secured } from './owner-rights.ts'

export interface ClaimOwner extends Owner {
  /** Whether the claim outlives its owner, who had the rights to set this topic up as one of the group's own. */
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
  const { [claimSetting]: _lapsed, ...others } = topic.config
  return others
}

/** Returns a warning if a topic is marked as holding a group's failed messages, but no valid user owns that mark. */
export function claimWarning (topic: Topic, gateway: Secured): string | undefined {
  const { name, config: { [claimSetting]: value = '' } } = topic
  const claim = parseClaim(value)
  if (claim === undefined) return undefined
  const subject = `the claim of topic ${name} on the failed messages of ${value.slice(0, 500)}`
  if (ownerIn(topic) === undefined) {
    const doubt = isDerivedName(name, claim) ? '' : ", and the topic's name does not belong to that group"
    return `${subject} has no owner${doubt}; set ${claimSetting} again to own it, or remove that setting`
  }
  const lapse = lapseOf(topic, gateway)
  return lapse && `${subject} does not count, because ${lapse}`
}

function lapseOf (topic: Topic, gateway: Secured): string | undefined {
  const { rights } = gateway
  const claim = rights && parseClaim(topic.config[claimSetting] ?? '')
  const owner = claim && ownerIn(topic)
  if (claim === undefined || owner === undefined) return undefined
  const mayRead = rights!.shows(owner, Operation.Read, ResourceType.Topic, claim.topic) &&
    rights!.shows(owner, Operation.Read, ResourceType.Group, claim.group)
  const problem = isDeleted(owner, gateway) ? 'was deleted' : mayRead ? undefined : 'lacks Read on that topic or group'
  return problem === undefined || (owner.isLasting && isDerivedName(topic.name, claim))
    ? undefined
    : `its owner ${owner.principal} ${problem}`
}

/** Returns the user who set the topic's claim. Parses defensively: with security off, any text can be stored. */
function ownerIn ({ config }: Topic): ClaimOwner | undefined {
  try {
    const owner = JSON.parse(config[claimOwnerKey] ?? '{}')
    return typeof owner.principal === 'string' && typeof owner.host === 'string' ? owner : undefined
  } catch {
    return undefined
  }
}
