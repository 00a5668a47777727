/** The ACLs that a program needs for a role, such as that of a consumer. */
import { clusterResource, tubeResource, wildcard } from '../../protocol/domain/acl.ts'
import { type Acl, type AclOperation, patternOf as patternOfName } from '../../client/admin/acls.ts'
import { retryNames, settlementIdOf } from '../../client/retries/retry-names.ts'
import { checkedPolicy } from '../../client/retries/retry-policy.ts'
import { generatedIdPrefix } from '../../client/transactions/transactional-id.ts'
import { userNameProblem } from '../../security/caller.ts'
import { usageError } from '../failure.ts'

export type Role =
  'producer' |
  'consumer' |
  'retrying-consumer' |
  'share-consumer' |
  'redrive' |
  'worker' |
  'submitter' |
  'monitor' |
  'backup'

/** The resources that an ACL applies to. */
export type Pattern = Pick<Required<Acl>, 'resourceType' | 'resourceName' | 'patternType'>

/** The resources of a role. A name that ends with `*` is a prefix, and `*` alone stands for all. */
export interface RoleResources {
  readonly principal: string
  readonly topic?: readonly string[] | undefined
  readonly group?: readonly string[] | undefined
  readonly tube?: readonly string[] | undefined
  readonly transactionalId?: readonly string[] | undefined
  /** The suffix of the dead-letter topic's name. It must match `topicSuffix` in the consumer's retry policy. */
  readonly deadLetterSuffix?: string | undefined
}

const resourceFlags = {
  topic: '--topic',
  group: '--group',
  tube: '--tube',
  transactionalId: '--transactional-id',
  deadLetterSuffix: '--dead-letter-suffix'
} as const
type ResourceFlag = keyof typeof resourceFlags

/** The flags of each role. It requires at least one flag from each list in `needs`; `accepts` are optional. */
const usage: Readonly<Record<Role, { needs: readonly ResourceFlag[][], accepts: readonly ResourceFlag[] }>> = {
  producer: { needs: [['topic', 'tube']], accepts: ['transactionalId'] },
  consumer: { needs: [['topic'], ['group']], accepts: ['transactionalId'] },
  'retrying-consumer': { needs: [['topic'], ['group']], accepts: ['transactionalId', 'deadLetterSuffix'] },
  'share-consumer': { needs: [['topic'], ['group']], accepts: ['transactionalId'] },
  redrive: { needs: [['topic'], ['group']], accepts: ['deadLetterSuffix'] },
  worker: { needs: [['tube']], accepts: [] },
  submitter: { needs: [['tube']], accepts: [] },
  monitor: { needs: [], accepts: [] },
  backup: { needs: [], accepts: [] }
}

export const literal = (resourceType: Acl['resourceType'], resourceName: string): Pattern => ({
  resourceType,
  resourceName,
  patternType: 'literal'
})

export const clusterPattern = literal('Cluster', clusterResource)

export const patternOf = (resourceType: Acl['resourceType'], name: string): Pattern => ({
  resourceType,
  ...patternOfName(name)
})

export const allTubes = patternOf('Topic', tubeResource(wildcard))

/** Returns the prefix pattern that covers all transactional ids that the SDK generates for a group or a user. */
const generatedIds = (owner: string): Pattern => patternOf('TransactionalId', generatedIdPrefix(owner) + wildcard)

/** @throws CliError  the resources do not fit the role */
export function aclsOfRole (role: Role, resources: RoleResources): Acl[] {
  checkResources(role, resources)
  const { principal, topic = [], group = [], tube = [], transactionalId = [], deadLetterSuffix } = resources
  const allow = (patterns: readonly Pattern[], ...operations: AclOperation[]): Acl[] =>
    patterns.flatMap(pattern => operations.map(operation => ({ principal, operation, ...pattern })))
  const onTopic = (name: string, ...operations: AclOperation[]): Acl[] => allow([literal('Topic', name)], ...operations)
  const topics = topic.map(name => patternOf('Topic', name))
  const groups = group.map(name => patternOf('Group', name))
  const tubes = tube.map(name => patternOf('Topic', tubeResource(name)))
  const givenIds = transactionalId.map(name => patternOf('TransactionalId', name))
  const retries = topic.flatMap(topic => group.map(group => retryNames(topic, group, deadLetterSuffix)))
  // A consumer needs DescribeConfigs because the SDK looks up the topic's max.message.bytes.
  const consume = [
    ...allow(topics, 'Read', 'DescribeConfigs'),
    ...allow(groups, 'Read'),
    ...allow([...group.filter(isWholeName).map(generatedIds), ...givenIds], 'Write')
  ]
  switch (role) {
    case 'producer': {
      // The SDK generates transactional ids from the user name of a password login, so allow those too. A client with a
      // certificate or a token does not know its own name, so it gets only the ids that are listed explicitly.
      const user = principal.slice(principal.indexOf(':') + 1)
      const ids = topics.length > 0 && userNameProblem(user) === undefined
        ? [generatedIds(user), ...givenIds]
        : givenIds
      return [...allow(topics, 'Write', 'DescribeConfigs'), ...allow([...tubes, ...ids], 'Write')]
    }
    case 'consumer':
      return consume
    case 'retrying-consumer':
      // The consumer creates the retry and dead-letter topics, and raises their size limit for a large message.
      return consume.concat(retries.flatMap(({ retries, deadLetters }) => [
        ...onTopic(retries, 'Read', 'Write', 'Create', 'DescribeConfigs', 'AlterConfigs'),
        ...onTopic(deadLetters, 'Write', 'Create', 'DescribeConfigs', 'AlterConfigs')
      ]))
    case 'share-consumer':
      return [...aclsOfRole('retrying-consumer', resources), ...allow(groups, 'DescribeConfigs', 'AlterConfigs')]
    case 'redrive':
      return retries.flatMap(names => [
        ...onTopic(names.deadLetters, 'Read', 'Write', 'Delete', 'DescribeConfigs'),
        ...onTopic(names.retries, 'Write', 'DescribeConfigs', 'AlterConfigs'),
        ...allow([literal('TransactionalId', settlementIdOf(names))], 'Write')
      ])
    case 'worker':
      return allow(tubes, 'Read', 'Write')
    case 'submitter':
      return allow(tubes, 'Read', 'Write', 'Delete')
    case 'backup':
      return allow([clusterPattern], 'ClusterAction')
    case 'monitor':
      return [
        ...allow(
          [clusterPattern, literal('Topic', wildcard), allTubes, literal('Group', wildcard)],
          'Describe',
          'DescribeConfigs'
        ),
        ...allow([literal('TransactionalId', wildcard)], 'Describe')
      ]
  }
}

const isWholeName = (name: string): boolean => !name.endsWith(wildcard)

function checkResources (role: Role, resources: RoleResources): void {
  const { needs, accepts } = usage[role]
  const reject = (problem: string): never => {
    throw usageError(`the role ${role} ${problem}`)
  }
  const given = (Object.keys(resourceFlags) as ResourceFlag[]).filter(flag => (resources[flag]?.length ?? 0) > 0)
  const missing = needs.find(flags => !flags.some(flag => given.includes(flag)))
  if (missing !== undefined) reject(`needs ${missing.map(flag => resourceFlags[flag]).join(' or ')}`)
  const extra = given.find(flag => !accepts.includes(flag) && !needs.flat().includes(flag))
  if (extra !== undefined) reject(`takes no ${resourceFlags[extra]}`)
  const { topic = [], group = [], deadLetterSuffix: topicSuffix } = resources
  checkedPolicy({ topicSuffix })
  const hasRetryTopics = role === 'share-consumer' || accepts.includes('deadLetterSuffix')
  if (hasRetryTopics && ![...topic, ...group].every(isWholeName)) {
    reject('needs whole names without *, because the names of its retry topics are derived from them')
  }
}

/**
 * Returns those ACLs of a role that the principal's other roles may still need. For example, a consumer of two topics
 * has one ACL for its group, which must stay when only one topic is revoked.
 *
 * @param left  the principal's ACLs that allow something and are not part of the role
 */
export function sharedAcls (ofRole: readonly Acl[], left: readonly Acl[]): Acl[] {
  const isTopic = ({ resourceType, resourceName }: Acl): boolean =>
    resourceType === 'Topic' && !resourceName.startsWith(tubeResource(''))
  const onTopics = left.filter(acl => isTopic(acl) && (acl.operation === 'Read' || acl.operation === 'Write'))
  const groups = ofRole.filter(({ resourceType, operation }) => resourceType === 'Group' && operation === 'Read')
  const stillWorks = onTopics.some(({ operation }) => operation === (groups.length > 0 ? 'Read' : 'Write'))
  return ofRole.filter(acl =>
    isTopic(acl)
      ? acl.operation === 'DescribeConfigs' &&
        onTopics.some(other => other.resourceName === acl.resourceName && other.patternType === acl.patternType)
      : stillWorks &&
        ((acl.resourceType === 'Group' && groups.length > 0) ||
          (acl.resourceType === 'TransactionalId' && acl.patternType === 'prefixed'))
  )
}

/**
 * Returns other principals' ACLs whose transactional id prefix overlaps with a granted one, so that they could abort
 * each other's transactions. For example, the group `billing` overlaps with the group `billing/eu` and with a user
 * `billing`. Members of the same group share a prefix on purpose, and are not reported.
 */
export function overlappingIds<Stored extends Acl> (granted: readonly Acl[], all: readonly Stored[]): Stored[] {
  const isPrefix = ({ resourceType, patternType, operation, permission }: Acl): boolean =>
    resourceType === 'TransactionalId' && patternType === 'prefixed' && operation === 'Write' && permission !== 'deny'
  const isOfGroup = ({ principal, resourceName }: Acl): boolean =>
    [...granted, ...all].some(acl =>
      acl.resourceType === 'Group' && acl.principal === principal &&
      generatedIdPrefix(acl.resourceName) === resourceName
    )
  const overlap = (a: Acl, b: Acl): boolean =>
    a.resourceName === b.resourceName
      ? isOfGroup(a) !== isOfGroup(b)
      : a.resourceName.startsWith(b.resourceName) || b.resourceName.startsWith(a.resourceName)
  const own = granted.filter(isPrefix)
  return all.filter(other =>
    isPrefix(other) && own.some(acl => acl.principal !== other.principal && overlap(acl, other))
  )
}
