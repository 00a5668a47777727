/**
 * Authorizes claims and records who made them. A claim is the topic setting `ringmq.retry.of`, which says that the
 * topic holds a consumer group's failed messages. See net/gateway/claims.ts.
 */
import { claimOwnerKey, readTopicSetting } from '../../../config/topic-config.ts'
import { Operation } from '../../../protocol/domain/acl.ts'
import {
  type Claim,
  claimSetting,
  derivedName,
  isDerivedName,
  parseClaim,
  retrySuffix
} from '../../../protocol/domain/dead-letters.ts'
import { claimOwnersLevel } from '../../../protocol/domain/versions.ts'
import type { ClaimOwner } from '../../gateway/claims.ts'
import { ownerOf } from '../../gateway/owner-rights.ts'
import type { RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'
import { both, cluster, type Denial, group, holds, named, type Need, needs, shows, topic } from './needs.ts'

interface Setting {
  readonly name: string
  readonly value: string | null
  readonly configOperation?: number
}

/** A topic with the settings that a request gives it. */
export interface ConfiguredTopic {
  readonly name: string
  readonly configs: readonly Setting[]
}

const { AlterConfigs, Create, Read, Write } = Operation
const setOperation = 0
const claimedTopic = named<Claim>(topic, claim => claim.topic)
const claimedGroup = named<Claim>(group, claim => claim.group)
const retryTopic = named<Claim>(topic, claim => derivedName(claim, retrySuffix))
const readsBoth = both(needs(Read, claimedTopic), needs(Read, claimedGroup))
const heldRights = [holds(Read, claimedTopic), holds(Read, claimedGroup)]
const memberRights = [shows(Read, claimedTopic), shows(Read, claimedGroup)]
const managerRights = [shows<Claim>(Create, cluster), shows(Create, retryTopic), shows(AlterConfigs, retryTopic)]
const [writes, feeds] = [shows(Write, topic), shows(Write, retryTopic)]
const denial: Denial = {
  errorCode: topic.errorCode,
  errorMessage: `denied: until the cluster reaches feature level ${claimOwnersLevel}, ` +
    `ACLs must allow Read on the topic and on the group that ${claimSetting} names`
}

/** Parses `ringmq.retry.of`, which names the group whose failed messages a topic holds. A request may repeat it. */
const claimsIn = (configs: readonly Setting[]): Array<Claim & { value: string }> =>
  configs.flatMap(({ name, value, configOperation = setOperation }) => {
    if (name !== claimSetting || configOperation !== setOperation) return []
    const read = readTopicSetting(name, value ?? '')
    if (read.problem !== undefined) return []
    const claim = parseClaim(read.value)
    return claim === undefined ? [] : [{ ...claim, value: read.value }]
  })

/**
 * Whether `name` is one of a group's own topics for failed messages, and the client may set it up. It needs the rights
 * of a group member, or the right to manage the retry topic. A manager that can write to `name` must also be able to
 * write to the retry topic, so that it gains no new way to send messages to the group.
 */
function setsUp (exchange: Exchange, name: string, claim: Claim, context: RequestContext): boolean {
  if (!isDerivedName(name, claim)) return false
  if (memberRights.every(has => has(exchange, claim, context))) return true
  return managerRights.some(has => has(exchange, claim, context)) &&
    (!writes(exchange, { name }, context) || feeds(exchange, claim, context))
}

/**
 * Checks the right to set `ringmq.retry.of`, which marks a topic as holding a group's failed messages. Newer feature
 * levels store who set it and ignore an unauthorized value, so the request is denied only at older levels. An unchanged
 * value needs no right, because some tools resend all settings in order to change one.
 */
export const mayClaim: Need<ConfiguredTopic> = (exchange, { name, configs }, context) => {
  if (context.metadata.cluster.featureLevel >= claimOwnersLevel) return undefined
  const stored = context.metadata.byName(name)?.config[claimSetting]
  const isDenied = claimsIn(configs).some(claim =>
    claim.value !== stored && !setsUp(exchange, name, claim, context) && readsBoth(exchange, claim, context)
  )
  return isDenied ? denial : undefined
}

/** Adds a setting that records who made this a retry or dead-letter topic. Clients cannot set it themselves. */
export function withClaimOwner<Given extends Setting> (
  exchange: Exchange,
  name: string,
  configs: readonly Given[],
  context: RequestContext
): Array<Given | Required<Setting>> {
  const { metadata, gateway } = context
  const given = configs.filter(setting => setting.name !== claimOwnerKey)
  const claims = claimsIn(given)
  const claim = claims.at(-1)
  if (claim === undefined || metadata.cluster.featureLevel < claimOwnersLevel) return given
  const stored = metadata.byName(name)?.config ?? {}
  const isLasting = setsUp(exchange, name, claim, context)
  const keepsOwner = claims.every(({ value }) => value === stored[claimSetting]) &&
    !isLasting && !heldRights.every(has => has(exchange, claim, context))
  const sender = ownerOf(exchange.session, gateway)
  const owner = keepsOwner
    ? stored[claimOwnerKey]
    : sender && JSON.stringify({ ...sender, isLasting } satisfies ClaimOwner)
  return [...given, { name: claimOwnerKey, value: owner ?? '{}', configOperation: setOperation }]
}
