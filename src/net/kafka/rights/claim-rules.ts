/** Checks the claims among the settings of topics, and records their owners. See net/gateway/claims.ts. */
import { claimOwnerKey, readTopicSetting } from '../../../base/config/topic-config.ts'
import { Operation } from '../../../base/domain/acl.ts'
import { type Claim, claimSetting, parseClaim } from '../../../base/domain/dead-letters.ts'
import { claimOwnersLevel } from '../../../base/versions.ts'
import { ownerOf } from '../../gateway/owner-rights.ts'
import type { RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'
import { both, type Denial, group, holds, named, type Need, needs, topic } from './needs.ts'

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

const { Read } = Operation
const setOperation = 0
const claimedTopic = named<Claim>(topic, claim => claim.topic)
const claimedGroup = named<Claim>(group, claim => claim.group)
const readsBoth = both(needs(Read, claimedTopic), needs(Read, claimedGroup))
const heldRights = [holds(Read, claimedTopic), holds(Read, claimedGroup)]
const denial: Denial = {
  errorCode: topic.errorCode,
  errorMessage: `denied: ACLs must allow Read on the topic and on the group that ${claimSetting} names`
}

/** Returns the claims as they would be stored. A request may repeat the setting. */
const claimsIn = (configs: readonly Setting[]): Array<Claim & { value: string }> =>
  configs.flatMap(({ name, value, configOperation = setOperation }) => {
    if (name !== claimSetting || configOperation !== setOperation) return []
    const read = readTopicSetting(name, value ?? '')
    if (read.problem !== undefined) return []
    const claim = parseClaim(read.value)
    return claim === undefined ? [] : [{ ...claim, value: read.value }]
  })

/** A claim that stays as it is needs no right, because some tools send all settings in order to change one. */
export const mayClaim: Need<ConfiguredTopic> = (exchange, { name, configs }, context) => {
  const stored = context.metadata.byName(name)?.config[claimSetting]
  const isDenied = claimsIn(configs).some(claim => claim.value !== stored && readsBoth(exchange, claim, context))
  return isDenied ? denial : undefined
}

/** Returns the settings with the owner of their claim, and without any owner that the client has sent. */
export function withClaimOwner<Given extends Setting> (
  exchange: Exchange,
  name: string,
  configs: readonly Given[],
  context: RequestContext
): Array<Given | Required<Setting>> {
  const { metadata, gateway } = context
  const given = configs.filter(setting => setting.name !== claimOwnerKey)
  const claim = claimsIn(given).at(-1)
  if (claim === undefined || metadata.cluster.featureLevel < claimOwnersLevel) return given
  const stored = metadata.byName(name)?.config ?? {}
  const keepsOwner = claim.value === stored[claimSetting] && !heldRights.every(has => has(exchange, claim, context))
  const owner = keepsOwner ? stored[claimOwnerKey] : JSON.stringify(ownerOf(exchange.session, gateway))
  return [...given, { name: claimOwnerKey, value: owner ?? '{}', configOperation: setOperation }]
}
